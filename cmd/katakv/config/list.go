package config

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// list returns a setting whose value is a comma-separated list, and trims white space around its items. kind must end
// in ",...", by which flagText recognizes settings that accept a YAML sequence.
func list(name, kind, usage string, field func(*Config) *string) setting {
	s := text(name, kind, usage, field)
	s.set = func(c *Config, value string) error {
		*field(c) = strings.Join(TrimList(strings.Split(value, ",")), ",")
		return nil
	}
	return s
}

// TrimList returns the items without surrounding white space. Empty ones remain and fail validation: in "$A,$B,$C"
// they mean that a node is missing.
func TrimList(items []string) (trimmed []string) {
	for _, item := range items {
		trimmed = append(trimmed, strings.TrimSpace(item))
	}
	return trimmed
}

// flagText converts a setting's value in the YAML file to the text that its flag would take, so that one parser serves
// flags, environment and file. Only list settings accept a YAML sequence, whose items are joined by commas.
func flagText(name string, node *yaml.Node) (string, error) {
	if node.Tag == "!!null" {
		return "", nil
	}
	if node.Kind == yaml.ScalarNode {
		return node.Value, nil
	}
	isList := func(s setting) bool { return s.name == name && strings.HasSuffix(s.kind, ",...") }
	if !slices.ContainsFunc(settings, isList) {
		return "", fmt.Errorf("line %d: %s takes one value", node.Line, name)
	}
	isNested := func(item *yaml.Node) bool { return item.Kind != yaml.ScalarNode }
	if node.Kind != yaml.SequenceNode || slices.ContainsFunc(node.Content, isNested) {
		return "", fmt.Errorf("line %d: %s takes a list of strings", node.Line, name)
	}
	items := make([]string, len(node.Content))
	for i, item := range node.Content {
		items[i] = item.Value
	}
	return strings.Join(items, ","), nil
}
