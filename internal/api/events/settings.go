package events

import (
	"fmt"
	"reflect"

	"github.com/katakv/katakv/internal/placement"
)

// compareSettings logs the changes of settings, feature level and users between two cluster maps.
func (l *Log) compareSettings(before, now *placement.Map) {
	old, current := reflect.ValueOf(before.Settings), reflect.ValueOf(&now.Settings).Elem()
	for i := range current.NumField() {
		name := now.Settings.NameOf(current.Field(i).Addr().Interface())
		if was, is := settingText(old.Field(i)), settingText(current.Field(i)); name != "" && was != is {
			l.add(Setting, "%s changed from %s to %s", name, was, is)
		}
	}
	for database, limit := range now.Settings.Limits {
		switch {
		case limit == before.Settings.Limits[database]:
		case database == placement.AllDatabases:
			l.add(Setting, "All databases: max-bytes=%d, maxmemory-policy=%v", limit.MaxBytes, limit.Eviction)
		default:
			l.add(Setting, "Database %d: max-bytes=%d, maxmemory-policy=%v", database, limit.MaxBytes, limit.Eviction)
		}
	}
	if before.FeatureLevel != now.FeatureLevel {
		l.add(Setting, "Feature level changed from %d to %d", before.FeatureLevel, now.FeatureLevel)
	}
	if !reflect.DeepEqual(before.Users, now.Users) {
		l.add(Setting, "ACL users changed") // without names: reading events needs only the INFO permission
	}
}

func settingText(value reflect.Value) string {
	if value.IsZero() && value.Kind() != reflect.Bool {
		return "the default"
	}
	return fmt.Sprint(value)
}
