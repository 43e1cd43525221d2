package config_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/placement"
)

func TestMemoryFollowsMaxMemory(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, test := range []struct {
		maxMemory, container, set int64
		want, search              int64
		commandMiB                int
	}{
		{maxMemory: 0, want: 4 * gib, search: 4 * gib, commandMiB: 64},
		{maxMemory: 1, want: 128 * mib, search: 4 * gib, commandMiB: 64},
		{maxMemory: 64 * mib, want: 176 * mib, search: 4 * gib, commandMiB: 64},
		{maxMemory: 1 * gib, want: 1616 * mib, search: 4 * gib, commandMiB: 64},
		{maxMemory: 1<<63 - 1, want: 4 * gib, search: 4 * gib, commandMiB: 64},
		{maxMemory: 64 * mib, set: 1 * gib, want: 1 * gib, search: 1 * gib, commandMiB: 64},
		{maxMemory: 64 * mib, container: 512 * mib, want: 176 * mib, search: 384 * mib, commandMiB: 64},
		{maxMemory: 64 * mib, container: 256 * mib, want: 176 * mib, search: 192 * mib, commandMiB: 30},
		{maxMemory: 64 * mib, container: 128 * mib, want: 96 * mib, search: 96 * mib, commandMiB: 9},
	} {
		cfg := config.Default()
		cfg.Redis, cfg.MemoryBytes = &redisconf.Config{MaxMemory: placement.DatabaseLimit{MaxBytes: test.maxMemory}}, test.set
		cfg.FitMemory(config.Capacity{MachineBytes: 8 * gib, ContainerBytes: test.container}, true)
		m := cfg.Memory()
		if cfg.MemoryBytes != test.want || m.SearchBytes != test.search || m.CommandBytes>>20 != test.commandMiB ||
			m.CommandBytes <= katakv.DefaultMaxValueBytes || m.Account.Total < 6*m.CommandBytes ||
			m.GoCeilingBytes < m.GoLimitBytes || m.GoCeilingBytes >= max(test.search, test.container/8*7) {
			t.Errorf("%+v: got %s, %+v", test, bytesize.Format(cfg.MemoryBytes), m)
		}
	}
}

func TestLimitsFollowMemory(t *testing.T) {
	// All in MiB. A listing of zero has the default.
	for _, test := range []struct{ memory, sources, compiled, backlogs, listing int }{
		{96, 3, 6, 48, 48}, {192, 6, 12, 64, 0}, {256, 8, 16, 64, 0}, {1024, 32, 64, 64, 0}, {65536, 32, 64, 64, 0},
	} {
		cfg := config.Default()
		cfg.MemoryBytes = int64(test.memory) << 20
		m := cfg.Memory()
		got := [...]int{m.ScriptSourceBytes >> 20, m.CompiledScriptBytes >> 20, m.Account.Backlogs >> 20, m.ListedBytes >> 20}
		if want := [...]int{test.sources, test.compiled, test.backlogs, test.listing}; got != want {
			t.Errorf("%d MiB: got %v, want %v", test.memory, got, want)
		}
	}
}
