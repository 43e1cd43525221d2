package beyond

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// kvrocksConfigurations are the directives that each configuration adds to those of [serverSpec.arguments].
var kvrocksConfigurations = map[string][]string{
	"kvrocks":         {"workers=8"},
	"kvrocks-workers": {"workers=32"},
	"kvrocks-blob":    {"workers=32", "rocksdb.enable_blob_files=yes", "rocksdb.min_blob_size=1024"},
}

// serverSpec says how to start a server.
type serverSpec struct {
	name     string
	program  string
	kvrocks  bool
	settings []string // NAME=VALUE: directives of Kvrocks, or environment variables of KataKV
}

// parseServer parses an entry of [Options.Servers].
func parseServer(text, kvrocksProgram string) (serverSpec, error) {
	parts := strings.Split(text, ":")
	directives, kvrocks := kvrocksConfigurations[parts[0]]
	spec := serverSpec{name: text, program: parts[0], kvrocks: kvrocks, settings: slices.Concat(directives, parts[1:])}
	if kvrocks {
		spec.program = kvrocksProgram
	}
	for _, setting := range spec.settings {
		if !strings.Contains(setting, "=") {
			return spec, fmt.Errorf("server %s: got the setting %q, want NAME=VALUE", text, setting)
		}
	}
	if _, err := exec.LookPath(spec.program); err != nil {
		return spec, fmt.Errorf("server %s: %w", text, err)
	}
	return spec, nil
}

// arguments returns the command line. Neither server syncs each write, but a cluster does. KataKV sizes its caches by
// the limit of its control group, and Kvrocks gets fixed shares of that limit.
func (s serverSpec) arguments(dir string, port int, memoryBytes int64) []string {
	args := []string{"--bind", loopback, "--port", strconv.Itoa(port), "--dir", dir}
	if !s.kvrocks {
		return slices.Concat([]string{"redis-server", "--save", ""}, args)
	}
	memoryMiB := memoryBytes >> 20
	args = append(args,
		"--log-dir", "stdout",
		"--rocksdb.block_cache_size", strconv.FormatInt(memoryMiB/4, 10),
		"--rocksdb.block_size", "4096",
		"--rocksdb.write_buffer_size", strconv.FormatInt(memoryMiB/16, 10),
		"--rocksdb.max_write_buffer_number", "3",
		"--rocksdb.wal_ttl_seconds", "0",
		"--rocksdb.wal_size_limit_mb", "0",
	)
	for _, setting := range s.settings {
		name, value, _ := strings.Cut(setting, "=")
		args = append(args, "--"+name, value)
	}
	return args
}

// environment returns the server's variables, with a node's own. It inherits no KataKV setting, so that its name
// describes it fully.
func (s serverSpec) environment(inherited, own []string) []string {
	env := slices.DeleteFunc(inherited, func(variable string) bool { return strings.HasPrefix(variable, "KATAKV_") })
	if s.kvrocks {
		return env
	}
	return slices.Concat(env, own, s.settings)
}
