package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// PeersOptions say what [MeasurePeers] measures.
type PeersOptions struct {
	// Binary is the path of a built katakv.
	Binary string
	// Redis is a redis-server; empty for the one in PATH.
	Redis string
	// Valkey is a valkey-server; empty for none.
	Valkey string
	// Etcd is etcd; nil for none.
	Etcd *Etcd
	// Rounds is how often each system is measured with each load.
	Rounds int
	// Warmup and Duration are the times of one measurement.
	Warmup, Duration time.Duration
	// Dir is where the temporary directory is made; empty for the current one.
	Dir string
	// Progress receives a line for each measurement.
	Progress io.Writer
}

// peer is a system that runs beside the others.
type peer struct {
	name string
	*system
}

// peerLoad is a load that all systems get.
type peerLoad struct {
	name string
	load
}

var peerLoads = []peerLoad{
	{"SET, 64 connections", load{connections: 64, depth: 1}},
	{"SET, 256 connections", load{connections: 256, depth: 1}},
	{"SET, 64 connections, 16 in a pipeline", load{connections: 64, depth: 16}},
	{"half SET, half GET, 64 connections", load{connections: 64, depth: 1, reads: 50}},
	{"GET, 64 connections", load{connections: 64, depth: 1, reads: 100}},
	{"GET, 64 connections, 16 in a pipeline", load{connections: 64, depth: 16, reads: 100}},
}

// MeasurePeers loads KataKV, Redis as durable as it gets, Redis that syncs every second, and, if there is one, a Valkey like the first Redis. After
// that it loads etcd, if there is one, and KataKV, each by its own Go client. All have three masters, nodes or members, three copies of everything,
// and their clients on this machine. The report includes that of [MeasureOneAddress].
func MeasurePeers(ctx context.Context, options PeersOptions) (*PeersReport, error) {
	report, err := measurePeers(ctx, options, options.likeRedis(ctx), peerLoads)
	if err == nil {
		report.oneAddress, err = MeasureOneAddress(ctx, options)
	}
	if err == nil && options.Etcd != nil {
		report.clients, err = measurePeers(ctx, options, options.byClients(ctx), peerLoads)
	}
	if err != nil {
		return nil, err
	}
	return report, nil
}

// measurePeers loads some systems in turn, while no others run: those with much memory would be slower.
func measurePeers(ctx context.Context, options PeersOptions, starters []starter, loads []peerLoad) (report *PeersReport, err error) {
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	peers, stop, err := startPeers(dir, starters)
	defer stop()
	if err != nil {
		return nil, err
	}
	for _, p := range peers {
		if err := p.fill(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
	}
	report = newPeersReport(peers, loads)
	for i, load := range loads {
		for n := range options.Rounds {
			for turn := range peers { // each begins in turn, and soon comes again: memory that was not used for long is slow at first
				at := (turn + n) % len(peers)
				measured, err := peers[at].measure(ctx, load, options, uint64(n))
				if err != nil {
					return nil, err
				}
				_, _ = fmt.Fprintf(options.Progress, "%-38s round %2d  %-17s %8.0f/s  %6.1f us\n",
					load.name, n+1, peers[at].name, measured[perSecond], measured[processor])
				report.add(i, at, measured)
				if err := peers[at].settle(ctx); err != nil {
					return nil, fmt.Errorf("%s, after %s: %w", peers[at].name, load.name, err)
				}
			}
		}
	}
	return report, nil
}

// starter starts a system that keeps its data below a directory.
type starter struct {
	name  string
	start func(home string) (*system, error)
}

func (o *PeersOptions) redis() string { return cmp.Or(o.Redis, "redis-server") }

// durable returns the systems that lose nothing.
func (o *PeersOptions) durable(ctx context.Context) []starter {
	return []starter{
		redisStarter(ctx, "Redis, durable", o.redis(), "always"),
		{ownName, func(home string) (*system, error) { return startKataKV(ctx, o.Binary, home) }},
	}
}

// likeRedis returns the systems that speak Redis's protocol.
func (o *PeersOptions) likeRedis(ctx context.Context) []starter {
	starters := append(o.durable(ctx), redisStarter(ctx, "Redis, everysec", o.redis(), "everysec"))
	if o.Valkey != "" {
		starters = append(starters, redisStarter(ctx, "Valkey, durable", o.Valkey, "always"))
	}
	return starters
}

// byClients returns the systems that are loaded by clients of their own.
func (o *PeersOptions) byClients(ctx context.Context) []starter {
	return []starter{
		{"etcd", func(home string) (*system, error) { return startEtcd(ctx, *o.Etcd, home) }},
		{ownName, func(home string) (*system, error) {
			s, err := startKataKV(ctx, o.Binary, home)
			if err != nil {
				return nil, err
			}
			return s.byGoClient(ctx)
		}},
	}
}

func redisStarter(ctx context.Context, name, server, fsync string) starter {
	return starter{name, func(home string) (*system, error) {
		return startRedis(ctx, server, fsync, home, redisMasters, redisReplicas)
	}}
}

// startPeers starts systems below a directory. Who calls it calls stop, whatever has failed.
func startPeers(dir string, starters []starter) (peers []peer, stop func(), err error) {
	stop = func() {
		for _, p := range peers {
			p.stop()
		}
	}
	for i, s := range starters {
		home := filepath.Join(dir, strconv.Itoa(i))
		if err := os.Mkdir(home, 0o700); err != nil {
			return peers, stop, err
		}
		started, err := s.start(home)
		if err != nil {
			return peers, stop, fmt.Errorf("start %s: %w", s.name, err)
		}
		peers = append(peers, peer{s.name, started})
	}
	return peers, stop, nil
}

// measure loads a system once.
func (p *peer) measure(ctx context.Context, load peerLoad, options PeersOptions, seed uint64) (m measured, err error) {
	result, err := p.system.measure(ctx, load.load, timing{options.Warmup, options.Duration}, seed)
	if err != nil {
		return m, fmt.Errorf("%s, %s: %w", p.name, load.name, err)
	}
	latency := result.Writes
	if latency == nil {
		latency = result.Reads
	}
	files, err := diskBytes(p.dir)
	return measured{
		perSecond: result.OperationsPerSecond, processor: result.ServerMicrosPerOperation,
		median: latency.P50Micros / 1000, p99: latency.P99Micros / 1000, p999: latency.P999Micros / 1000,
		memory: float64(result.ServerRSSBytes) / (1 << 20), disk: float64(files) / (1 << 20),
	}, err
}

// diskBytes returns what the files below a directory take. Files may go meanwhile.
func diskBytes(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				if stat, ok := info.Sys().(*syscall.Stat_t); ok {
					total += stat.Blocks * 512
				}
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return total, err
}
