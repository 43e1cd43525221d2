package servers

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// kvrocksConfigurations are the directives that each configuration adds to those of [Spec.arguments].
var kvrocksConfigurations = map[string][]string{
	"kvrocks":         {"workers=8"},
	"kvrocks-workers": {"workers=32"},
	"kvrocks-blob":    {"workers=32", "rocksdb.enable_blob_files=yes", "rocksdb.min_blob_size=1024"},
}

// Spec says how to start a server.
type Spec struct {
	Name string
	// Kvrocks and Redis say which server it is, if not KataKV.
	Kvrocks, Redis bool
	// RedisCluster is set together with Redis for [RedisPrimaries] primaries with one replica each.
	RedisCluster bool

	Program  string
	settings []string // NAME=VALUE: environment variables of KataKV, or directives of the others
}

// Peers are the paths of the other servers' programs.
type Peers struct{ Kvrocks, Redis string }

// IsKataKV reports whether the server is a build of KataKV.
func (s Spec) IsKataKV() bool { return !s.Kvrocks && !s.Redis }

// Parse parses the path of a katakv binary, "redis", "redis-cluster", or one of the Kvrocks configurations "kvrocks",
// "kvrocks-workers" and "kvrocks-blob". Each ":NAME=VALUE" after it adds an environment variable or a directive.
func Parse(text string, peers Peers) (Spec, error) {
	parts := strings.Split(text, ":")
	directives, kvrocks := kvrocksConfigurations[parts[0]]
	redisCluster := parts[0] == "redis-cluster"
	spec := Spec{
		Name: text, Kvrocks: kvrocks, Redis: parts[0] == "redis" || redisCluster, RedisCluster: redisCluster,
		Program: parts[0], settings: slices.Concat(directives, parts[1:]),
	}
	switch {
	case spec.Kvrocks:
		spec.Program = peers.Kvrocks
	case spec.Redis:
		spec.Program = peers.Redis
	}
	for _, setting := range spec.settings {
		if !strings.Contains(setting, "=") {
			return spec, fmt.Errorf("server %s: got the setting %q, want NAME=VALUE", text, setting)
		}
	}
	if _, err := exec.LookPath(spec.Program); err != nil {
		return spec, fmt.Errorf("server %s: %w", text, err)
	}
	return spec, nil
}

// arguments returns the command line. No server syncs each write, but a cluster does.
func (s Spec) arguments(setup *Setup, dir string, port, busPort int) []string {
	args := []string{"--bind", loopback, "--port", strconv.Itoa(port), "--dir", dir}
	switch {
	case s.Kvrocks:
		args = append(args, kvrocksArguments(setup)...)
	case s.RedisCluster:
		args = append(args, "--save", "", "--appendonly", "yes", "--appendfsync", "always",
			"--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(busPort), "--repl-diskless-sync-delay", "0")
	case s.Redis:
		args = append(args, "--save", "", "--appendonly", "yes", "--appendfsync", "everysec")
	default:
		return slices.Concat([]string{"redis-server", "--save", ""}, args)
	}
	for _, setting := range s.settings {
		name, value, _ := strings.Cut(setting, "=")
		args = append(args, "--"+name, value)
	}
	return args
}

// kvrocksArguments gives Kvrocks fixed shares of the memory. In a control group, they leave room for the page cache.
func kvrocksArguments(setup *Setup) []string {
	memoryMiB := setup.MemoryBytes >> 20
	cacheMiB, bufferMiB := memoryMiB/2, memoryMiB/6
	if setup.Confined {
		cacheMiB, bufferMiB = memoryMiB/4, memoryMiB/16
	}
	return []string{
		"--log-dir", "stdout",
		"--rocksdb.block_cache_size", strconv.FormatInt(cacheMiB, 10),
		"--rocksdb.block_size", "4096",
		"--rocksdb.write_buffer_size", strconv.FormatInt(bufferMiB, 10),
		"--rocksdb.max_write_buffer_number", "3",
		"--rocksdb.wal_ttl_seconds", "0",
		"--rocksdb.wal_size_limit_mb", "0",
	}
}

// environment returns the server's variables, with a node's own. It inherits no KataKV setting, so that its name
// describes it fully. In a control group, KataKV finds its memory by itself.
func (s Spec) environment(setup *Setup, inherited, own []string) []string {
	env := slices.DeleteFunc(inherited, func(variable string) bool { return strings.HasPrefix(variable, "KATAKV_") })
	if !s.IsKataKV() {
		return env
	}
	if !setup.Confined {
		env = append(env, fmt.Sprint("KATAKV_MEMORY=", setup.MemoryBytes))
	}
	if setup.Shards > 0 {
		env = append(env, fmt.Sprint("KATAKV_INITIAL_SETTINGS=shards=", setup.Shards))
	}
	return slices.Concat(env, own, s.settings)
}
