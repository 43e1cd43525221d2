package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/textfile"
)

// maxFileBytes bounds the file: all settings with long comments stay far below.
const maxFileBytes = 1 << 20

// Values collects the settings from their sources.
type Values struct {
	config Config
	all    []*Value
}

// NewValues returns all settings at their defaults.
func NewValues() *Values {
	values := &Values{config: Default()}
	for i := range settings {
		values.all = append(values.all, &Value{setting: &settings[i], values: values})
	}
	return values
}

// All returns every setting, in the order of the help.
func (vs *Values) All() []*Value { return vs.all }

// Load completes the settings after the flags have been parsed, and returns the validated configuration. A flag
// overrides the environment, which overrides the file. An empty variable counts as unset. file is the path of the
// configuration file, or empty. lookup reads the environment, as os.LookupEnv does.
func (vs *Values) Load(file string, lookup func(string) (string, bool)) (Config, error) {
	fromFile := map[string]string{}
	if file != "" {
		var err error
		if fromFile, err = readFile(file); err != nil {
			return Config{}, err
		}
	}
	sources, origins := map[string]string{}, map[string]origin{}
	for _, v := range vs.all {
		name := v.setting.name
		if v.flagged {
			origins[name] = originFlag
			continue
		}
		text, ok := lookup(EnvName(name))
		source, from := "$"+EnvName(name), originEnvironment
		if !ok || text == "" {
			source, from = "file "+file, originFile
			if text, ok = fromFile[name]; !ok {
				continue
			}
		}
		if err := v.setting.set(&vs.config, text); err != nil {
			return Config{}, &settingError{name, source, err}
		}
		sources[name], origins[name] = source, from
	}
	if err := vs.config.applySecretVariable(lookup); err != nil {
		return Config{}, err
	}
	// Some defaults depend on whether the node is single. They must be in place before the validation.
	modeErr := vs.config.applyMode(origins, lookup)
	findings := append(vs.config.findings(), modeErr)
	for _, finding := range findings {
		// Name the source, because a variable may have been set long ago, or for another program.
		if e, ok := errors.AsType[*settingError](finding); ok {
			e.source = sources[e.name]
		}
	}
	if err := errors.Join(findings...); err != nil {
		return Config{}, err
	}
	return vs.config, nil
}

// settingError rejects the value of one setting.
type settingError struct {
	name   string
	source string // the variable or file with the value; empty for a flag or a default
	err    error
}

func invalid(name, format string, args ...any) error {
	return &settingError{name: name, err: fmt.Errorf(format, args...)}
}

func (e *settingError) Error() string {
	if e.source == "" {
		return fmt.Sprintf("%s: %v", e.name, e.err)
	}
	return fmt.Sprintf("%s (%s): %v", e.name, e.source, e.err)
}

// readFile reads the YAML configuration file, and returns each setting's value in the syntax of its flag, by name. If
// the file is a redis.conf, the error names the command that accepts one.
func readFile(path string) (map[string]string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	defer f.Close()
	// The extra byte distinguishes a file that exceeds the limit from one that just fits.
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read configuration %s: %w", path, err)
	}
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("configuration %s is larger than %s", path, bytesize.Format(maxFileBytes))
	}
	parsed, err := parse(textfile.Decode(data))
	if err != nil && redisconf.IsConfiguration(data) {
		return nil, fmt.Errorf("%s is a Redis configuration: run 'katakv redis-server %[1]s'", path)
	}
	if err != nil {
		return nil, fmt.Errorf("configuration %s: %w", path, err)
	}
	return parsed, nil
}

// parse decodes a YAML configuration with one "name: value" per line, and returns the values in the syntax of their
// flags. It rejects unknown names and a second YAML document, so that no setting is silently ignored.
func parse(data []byte) (map[string]string, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	var nodes map[string]yaml.Node
	if err := decoder.Decode(&nodes); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("not a list of \"name: value\" lines: %w", err)
	}
	var more yaml.Node
	if err := decoder.Decode(&more); !errors.Is(err, io.EOF) {
		return nil, errors.New("it contains more than one document")
	}
	parsed := make(map[string]string, len(nodes))
	for name, node := range nodes {
		if !slices.Contains(Names(), name) {
			return nil, fmt.Errorf("line %d: %w", node.Line, unknownSetting(name))
		}
		value, err := flagText(name, &node)
		if err != nil {
			return nil, err
		}
		parsed[name] = value
	}
	return parsed, nil
}

// unknownSetting returns the error for an unknown name in the configuration file, with a hint if the name is a Redis
// directive or resembles a setting.
func unknownSetting(name string) error {
	if redisconf.IsDirective(name) {
		return fmt.Errorf("unknown setting %q: it is a Redis directive, which 'katakv redis-server' accepts", name)
	}
	if name == SecretVariable {
		return fmt.Errorf("unknown setting %q: use %s, or the variable %s", name, SecretFileSetting, EnvName(name))
	}
	if near := Nearest(name, Names()); near != "" {
		return fmt.Errorf("unknown setting %q: did you mean %s?", name, near)
	}
	return fmt.Errorf("unknown setting %q", name)
}

// Names returns the names of all settings.
func Names() []string {
	names := make([]string, len(settings))
	for i := range settings {
		names[i] = settings[i].name
	}
	return names
}
