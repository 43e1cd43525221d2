package redisconf

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/placement"
)

// setter is the type of [accessor.set].
type setter = func(c *Config, name string, args []string) error

// single returns the setter of a directive with exactly one argument.
func single(set func(c *Config, value string) error) setter {
	return func(c *Config, _ string, args []string) error {
		if len(args) != 1 {
			return errArguments
		}
		return set(c, args[0])
	}
}

// live returns the accessor of a directive that CONFIG GET takes from the running server, or does not report.
func live(set setter) accessor { return accessor{set: set} }

// scalar returns the accessor of a field that is parsed from one argument.
func scalar[T string | int](field func(*Config) *T, parse func(string) (T, error)) accessor {
	set := func(c *Config, value string) (err error) {
		*field(c), err = parse(value)
		return err
	}
	return accessor{single(set), func(c *Config) string { return fmt.Sprint(*field(c)) }}
}

func text(field func(*Config) *string) accessor {
	return scalar(field, func(value string) (string, error) { return value, nil })
}

// fileName returns the accessor of a directive that names a file within dir, such as dbfilename. Like Redis, it rejects
// paths. ifEmpty replaces an empty name, which is otherwise an error.
func fileName(field func(*Config) *string, ifEmpty string) accessor {
	return scalar(field, func(value string) (string, error) {
		if value = cmp.Or(value, ifEmpty); value == "" || strings.ContainsAny(value, `/\`) {
			return "", errors.New("it must be a file name, not a path")
		}
		return value, nil
	})
}

// choose returns the choice that equals value, whatever its case.
func choose(value string, choices ...string) (string, error) {
	if value = strings.ToLower(value); slices.Contains(choices, value) {
		return value, nil
	}
	return "", fmt.Errorf("%.40q is not one of %s", value, strings.Join(choices, ", "))
}

func choice(field func(*Config) *string, choices ...string) accessor {
	return scalar(field, func(value string) (string, error) { return choose(value, choices...) })
}

// toggle returns the accessor of a field that is true for the first of the choices.
func toggle(field func(*Config) *bool, choices ...string) accessor {
	set := func(c *Config, value string) error {
		chosen, err := choose(value, choices...)
		*field(c) = chosen == choices[0]
		return err
	}
	return accessor{single(set), func(c *Config) string {
		if *field(c) {
			return choices[0]
		}
		return choices[1]
	}}
}

func yesNo(field func(*Config) *bool) accessor { return toggle(field, "yes", "no") }

func parseInteger(value string, least, most int) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%.40q is not an integer from %d to %d", value, least, most)
	}
	return n, nil
}

func integer(field func(*Config) *int, least, most int) accessor {
	return scalar(field, func(value string) (int, error) { return parseInteger(value, least, most) })
}

func parseMemory(value string) (int64, error) {
	n, ok := parameters.ParseMemory(value)
	if !ok {
		return 0, fmt.Errorf("%.40q is not a size such as 100mb or 2gb", value)
	}
	return n, nil
}

// listOf returns the values of a directive that takes several. They may also come as one argument, from which Redis
// removes quotes again. That is why --save "" works in a variable.
func listOf(args []string) []string {
	if words, ok := splitWords([]byte(strings.Join(args, " "))); ok {
		args = words
	}
	return strings.Fields(strings.Join(args, " "))
}

// isOneOf returns a [directive.harmless] that accepts these values.
func isOneOf(values ...string) func([]string) bool {
	return func(args []string) bool {
		return slices.Contains(values, strings.ToLower(strings.Join(listOf(args), " ")))
	}
}

// parameter is the setter of a directive that CONFIG SET also changes. It only validates the value, so that an error
// can name the line, and records it in c.Parameters. The server applies those when it starts.
func parameter(c *Config, name string, args []string) error {
	if len(args) == 0 || len(args) > 1 && name != "latency-tracking-info-percentiles" {
		return errArguments
	}
	value := strings.Join(args, " ")
	if err := parameters.Check(name, value); err != nil {
		return err
	}
	c.Parameters = append(c.Parameters, Parameter{name, value})
	return nil
}

// addOutputLimits is the setter of client-output-buffer-limit. Each line changes only the classes that it names, so it
// is appended to the earlier ones.
func addOutputLimits(c *Config, name string, args []string) error {
	value := strings.Join(args, " ")
	if err := parameters.Check(name, value); err != nil {
		return err
	}
	all := strings.TrimSpace(c.parameterValues()[name] + " " + value)
	c.Parameters = append(c.Parameters, Parameter{name, all})
	return nil
}

// capped returns a setter like parameter, for a count that Redis allows to exceed KataKV's maximum, most. A larger
// value is lowered to most with a warning, so that an existing configuration still starts. If zeroIsUnlimited, so is
// zero.
func capped(most int, zeroIsUnlimited bool) setter {
	return func(c *Config, name string, args []string) error {
		if n, err := strconv.Atoi(strings.Join(args, " ")); err == nil && (n > most || n == 0 && zeroIsUnlimited) {
			c.warnf("%s is limited to %d", name, most)
			args = []string{strconv.Itoa(most)}
		}
		return parameter(c, name, args)
	}
}

// setBusyThreshold records busy-reply-threshold and its alias under one name, so that the later directive wins.
func setBusyThreshold(c *Config, _ string, args []string) error {
	return parameter(c, "busy-reply-threshold", args)
}

// setBind applies the directive bind, which replaces the list of listen addresses. As in Redis, a leading "-" marks an
// address that the machine may lack, and "*" and "::*" stand for all IPv4 and all IPv6 interfaces.
func setBind(c *Config, _ string, args []string) error {
	if len(args) == 0 {
		return errArguments
	}
	c.Bind = nil
	for _, word := range listOf(args) {
		host, optional := strings.CutPrefix(word, "-")
		switch host {
		case "*":
			host = "0.0.0.0"
		case "::*":
			host = "::"
		case "":
			return errors.New("an address is missing after -")
		}
		c.Bind = append(c.Bind, BindAddress{host, optional})
	}
	return nil
}

func getBind(c *Config) string {
	var hosts []string
	for _, address := range c.Bind {
		host := address.Host
		if address.Optional {
			host = "-" + host
		}
		hosts = append(hosts, host)
	}
	return strings.Join(hosts, " ")
}

func getDir(c *Config) string { return c.Dir }

func setDir(c *Config, value string) error {
	if value == "" {
		return errors.New("it is empty")
	}
	c.Dir = filepath.Clean(c.resolve(value))
	return nil
}

// setSocketMode applies the directive unixsocketperm, the file permissions of the Unix socket.
func setSocketMode(c *Config, value string) error {
	mode, err := strconv.ParseUint(value, 8, 32)
	if err != nil || mode > uint64(fs.ModePerm) {
		return fmt.Errorf("%.40q is not an octal mode such as 770", value)
	}
	c.UnixSocketMode = fs.FileMode(mode)
	return nil
}

func getSocketMode(c *Config) string { return fmt.Sprintf("%o", c.UnixSocketMode) }

// defaultKeepAlive is that of package net.
const defaultKeepAlive = 15 * time.Second

func getKeepAlive(c *Config) string {
	return fmt.Sprint(int64(cmp.Or(c.KeepAlive, defaultKeepAlive) / time.Second))
}

// setKeepAlive applies tcp-keepalive, in seconds. Redis disables keepalive with 0, but package net with a negative
// value.
func setKeepAlive(c *Config, value string) error {
	seconds, err := parseInteger(value, 0, math.MaxInt32)
	if c.KeepAlive = time.Duration(seconds) * time.Second; seconds == 0 {
		c.KeepAlive = -1
	}
	return err
}

// setDatabases applies the directive databases. A value above the number of databases that KataKV has, which equals
// slot.Single, is lowered with a warning.
func setDatabases(c *Config, value string) error {
	n, err := parseInteger(value, 1, math.MaxInt32)
	if c.Databases = min(n, slot.Single); n > slot.Single {
		c.warnf("databases is limited to %d: SELECT fails for higher numbers", slot.Single)
	}
	return err
}

func setMaxMemory(c *Config, value string) (err error) {
	c.MaxMemory.MaxBytes, err = parseMemory(value)
	return err
}

func setEviction(c *Config, value string) (err error) {
	c.MaxMemory.Eviction, err = placement.ParseEviction(value)
	return err
}

// minBulkBytes is Redis's lowest proto-max-bulk-len.
const minBulkBytes = 1 << 20

// setMaxBulk applies proto-max-bulk-len, the size limit of a value. A limit above KataKV's maximum is lowered with a
// warning, so that an existing configuration still starts.
func setMaxBulk(c *Config, value string) error {
	n, err := parseMemory(value)
	if err == nil && n < minBulkBytes {
		return errors.New("it must be at least 1mb")
	}
	if c.MaxBulkBytes = int(min(n, katakv.MaxValueBytes)); n > katakv.MaxValueBytes {
		c.warnf("proto-max-bulk-len is limited to %dmb", katakv.MaxValueBytes>>20)
	}
	return err
}

func setLogLevel(c *Config, value string) error {
	level, wrong := parameters.ParseLogLevel(value)
	if c.LogLevel = level; wrong != "" {
		return errors.New(wrong)
	}
	return nil
}

func renameCommand(c *Config, _ string, args []string) error {
	if len(args) != 2 {
		return errArguments
	}
	return c.Renames.Add(args[0], args[1])
}

// addSavePoints applies the directive save. As in Redis, the first one replaces the defaults, later ones add to it, and
// an empty one removes all.
func addSavePoints(c *Config, name string, args []string) error {
	points, err := bgsave.ParsePoints(strings.Join(listOf(args), " "))
	if points == nil || !c.Given(name) {
		c.SavePoints = nil
	}
	c.SavePoints = append(c.SavePoints, points...)
	return err
}

// setOnSignal applies the directive shutdown-on-sigterm. Its other flags concern replicas and failed snapshots, for
// which a stop never waits.
func setOnSignal(c *Config, _ string, args []string) error {
	c.OnSignal = bgsave.SaveIfEnabled
	for flag := range strings.FieldsSeq(strings.ToLower(strings.Join(args, " "))) {
		switch flag {
		case "save":
			c.OnSignal = bgsave.ForceSave
		case "nosave":
			c.OnSignal = bgsave.NoSave
		}
	}
	return nil
}

func getOnSignal(c *Config) string {
	return cmp.Or(map[bgsave.Shutdown]string{bgsave.ForceSave: "save", bgsave.NoSave: "nosave"}[c.OnSignal], "default")
}
