package main

import (
	"encoding"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/manual"
)

// TestSettingsInChart generates the names of all settings in the chart's schema.
func TestSettingsInChart(t *testing.T) {
	var initial, cluster []string
	flags := &pflag.FlagSet{}
	new(settingsFlags).add(flags)
	flags.VisitAll(func(f *pflag.Flag) { initial = append(initial, f.Name) })
	for _, s := range placement.SettingTable {
		cluster = append(cluster, s.Name)
	}
	for group, names := range map[string][]string{"node": config.Names(), "initial": initial, "cluster": cluster} {
		var lines []string
		for chunk := range slices.Chunk(names, 4) {
			lines = append(lines, "      "+quotedList(chunk))
		}
		generatedJSON(t, "../../deploy/helm/katakv/values.schema.json",
			`"`+group+`Settings": .*?"enum": \[\n(.*?)\n *\]`, strings.Join(lines, ",\n"))
	}
}

// TestSettingsInOpenAPI generates the steps that change settings in the schema Change.
func TestSettingsInOpenAPI(t *testing.T) {
	var b strings.Builder
	for _, s := range placement.SettingTable {
		var required, properties []string
		for field := range s.Step().Type.Elem().Fields() {
			name, _, optional := strings.Cut(field.Tag.Get("json"), ",")
			if !optional && field.Tag.Get("default") == "" {
				required = append(required, name)
			}
			properties = append(properties, fmt.Sprintf("%q: {%s}", name, fieldSchema(field, s.Kind())))
		}
		name, _, _ := strings.Cut(s.Step().Tag.Get("json"), ",")
		fmt.Fprintf(&b, `          %q: {"type": "object", "required": [%s], "properties": {%s}},`+"\n",
			name, quotedList(required), strings.Join(properties, ", "))
	}
	generatedJSON(t, "../../internal/api/admin/openapi.json",
		`"Change": \{.*?"epoch": [^\n]*\n(.*?) *"setNodeState"`, b.String())
}

// fieldSchema returns the members of the JSON schema for a field of a setting's step.
func fieldSchema(field reflect.StructField, kind string) string {
	schema, doc := `"type": "integer"`, field.Tag.Get("doc")
	switch of := field.Type; {
	case of == reflect.TypeFor[time.Duration]():
		doc = strings.TrimSpace("Nanoseconds. " + doc)
	case of == reflect.TypeFor[placement.Eviction]():
		var names []string
		for policy := range placement.VolatileTTL + 1 {
			names = append(names, policy.String())
		}
		schema = `"enum": [` + quotedList(names) + `]`
	case of.Kind() == reflect.String && strings.Contains(kind, "|"):
		schema = `"enum": [` + quotedList(strings.Split(kind, "|")) + `]`
	case of.Kind() == reflect.String, of.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		schema = `"type": "string"`
	case of.Kind() == reflect.Bool:
		schema = `"type": "boolean"`
	}
	for _, key := range []string{"minimum", "maximum", "default"} {
		if number, ok := field.Tag.Lookup(key); ok {
			schema += fmt.Sprintf(", %q: %s", key, number)
		}
	}
	if doc != "" {
		schema += `, "description": ` + strconv.Quote(doc)
	}
	return schema
}

func quotedList(names []string) string { return `"` + strings.Join(names, `", "`) + `"` }

// generatedJSON checks that a file has text where the group of a pattern matches, or writes it there with -rewrite.
// JSON has no comments that could mark the place.
func generatedJSON(t *testing.T, file, pattern, text string) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	switch at := regexp.MustCompile("(?s)" + pattern).FindSubmatchIndex(data); {
	case at == nil:
		t.Fatalf("%s does not match %s", file, pattern)
	case string(data[at[2]:at[3]]) == text:
	case !*manual.Rewrite:
		t.Errorf("%s does not fit the code: run `go test -run %s -rewrite` here", file, t.Name())
	default:
		if err := os.WriteFile(file, slices.Concat(data[:at[2]], []byte(text), data[at[3]:]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
