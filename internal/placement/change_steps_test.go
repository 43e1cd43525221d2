package placement

import (
	"reflect"
	"strings"
	"testing"
)

func TestEveryFieldOfAChangeIsAStep(t *testing.T) {
	for field := range reflect.TypeFor[Change]().Fields() {
		if field.Name == "Epoch" {
			continue
		}
		// stepOf panics for a field that has neither a row nor the methods of a step.
		if text := stepOf(reflect.New(field.Type.Elem()).Interface()).String(); strings.Contains(text, "%!") {
			t.Errorf("Change.%s is described as %q", field.Name, text)
		}
	}
}

// TestSettingTable checks that the rows fit the structs, and that a documented default can be set.
func TestSettingTable(t *testing.T) {
	stored, s := map[string]bool{}, &Settings{}
	for field, v := range reflect.ValueOf(s).Elem().Fields() {
		name := s.NameOf(v.Addr().Interface())
		stored[name] = true
		switch field.Name {
		case "RequestRetention", "Consistency", "StrongReads", "Limits", "FollowSince", "FollowResync":
		default:
			if name == "" {
				t.Errorf("Settings.%s has no row", field.Name)
			}
		}
	}
	for _, row := range SettingTable {
		if row.Step().Type == nil {
			t.Fatalf("%s has no field in Change", row.Name)
		}
		if !stored[row.Name] && !strings.HasPrefix(row.Kind(), "[DATABASE:") {
			t.Errorf("%s has no field of its own in Settings", row.Name)
		}
		text := strings.TrimSuffix(strings.Fields(row.Default)[0], ",")
		if row.Kind() == "CLASSES" { // no classes are written as in Redis
			text = ""
		}
		c, err := row.Parse(text)
		if err != nil {
			t.Fatalf("%s=%s: %v", row.Name, text, err)
		}
		if got, err := c.step(); err != nil || got.(settingStep).setting.Name != row.Name {
			t.Errorf("%s=%s: got the step %q, %v", row.Name, text, got, err)
		}
	}
}
