package config

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// list is a setting with comma-separated items. Its kind ends in ",...".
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

// flagText converts the YAML value of a setting to the syntax of its flag.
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
