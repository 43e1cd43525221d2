package config

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/node/scriptsource"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/lualib"
)

// containerNumerator and containerDenominator are the fraction of a container's limit that a node uses by default. The
// kernel also counts memory outside the process: socket buffers, and pages of files that are being written.
const containerNumerator, containerDenominator = 3, 4

// machineShare is the fraction of the machine's memory that nodes use by default, as a divisor. The kernel caches files
// in the rest.
const machineShare = 2

// A node with maxmemory gets one and a half times that, plus cacheBaseBytes for the program and its buffers. Below
// minCacheNodeBytes, commands would become slower for a saving of a few MiB.
const cacheBaseBytes, minCacheNodeBytes = 80 << 20, 128 << 20

// Capacity is the memory that is available to the nodes on a machine or in a container.
type Capacity struct {
	// MachineBytes is the memory of the machine, ContainerBytes the limit of the container. 0: unknown, or no limit.
	MachineBytes, ContainerBytes int64
	// GoLimitBytes is the value of the variable GOMEMLIMIT; 0: it is not set.
	GoLimitBytes int64
	// Nodes is how many nodes share it.
	Nodes int
}

// FindCapacity reads the memory of the machine and the limit of the container. root is the root directory. nodes is how
// many nodes share the memory, as text; empty: one.
func FindCapacity(root fs.FS, nodes string) Capacity {
	n, _ := strconv.Atoi(nodes) // an error: 0, which counts as one
	return Capacity{MachineBytes: machineMemory(root), ContainerBytes: containerMemory(root), Nodes: n}
}

// FitMemory sets MachineBytes, and chooses MemoryBytes unless the operator has set it. The default is half of the
// machine's memory and at most three quarters of a container's limit, divided among the nodes that share them. A small
// maxmemory of Redis lowers it further, and so does GOMEMLIMIT.
//
// sized is false for a node that an earlier release has created, which keeps EarlierMemoryBytes in place of a share of
// the machine.
func (c *Config) FitMemory(capacity Capacity, sized bool) {
	if c.MachineBytes = capacity.MachineBytes; capacity.ContainerBytes > 0 {
		c.MachineBytes = min(cmp.Or(capacity.MachineBytes, capacity.ContainerBytes), capacity.ContainerBytes)
	}
	if c.MemoryBytes != 0 {
		return
	}
	c.MemoryBytes = EarlierMemoryBytes
	nodes := int64(1)
	if sized && capacity.MachineBytes > 0 {
		c.MemoryBytes, nodes = capacity.MachineBytes/machineShare, int64(max(capacity.Nodes, 1))
	}
	least := int64(MinMemoryBytes)
	if limit := capacity.ContainerBytes; limit > 0 {
		c.MemoryBytes = min(c.MemoryBytes, limit/containerDenominator*containerNumerator)
		// The usual minimum would not fit the container, and the kernel would kill the node.
		if limit/nodes < MinMemoryBytes+minUncountedBytes {
			least = MinSmallMemoryBytes
		}
	}
	c.MemoryBytes = max(c.MemoryBytes/nodes>>20<<20, least) // whole MiB are easier to read
	if capacity.GoLimitBytes > 0 {
		c.MemoryBytes = min(c.MemoryBytes, max(capacity.GoLimitBytes>>20<<20, MinSmallMemoryBytes))
	}
	if c.Redis != nil && c.Redis.MaxMemory.MaxBytes > 0 {
		// Size the node for the data that maxmemory allows. The rest of the default stays available on demand.
		data := min(c.Redis.MaxMemory.MaxBytes, c.MemoryBytes)
		derived := min(cacheNodeBytes(data), c.MemoryBytes)
		c.MemoryBytes, c.SpareBytes = derived, c.MemoryBytes-derived
	}
}

// cacheNodeBytes returns the memory of a node with this maxmemory.
func cacheNodeBytes(data int64) int64 {
	return max((data+data/2+cacheBaseBytes)>>20<<20, minCacheNodeBytes)
}

// GoLimitProblem returns a warning if the node's memory overrides the variable GOMEMLIMIT, or "".
func (c *Config) GoLimitProblem(limit int64) string {
	if limit <= 0 || divideMemory(c.MemoryBytes+c.SpareBytes).GoLimitBytes <= limit {
		return ""
	}
	return fmt.Sprintf("GOMEMLIMIT is too low for a node with %s of memory, and is ignored: remove it, and size the "+
		"node with %s", bytesize.Format(c.MemoryBytes), EnvName("memory"))
}

// Under constant writes, the files of a node take up to fileCopies times its maxmemory, plus fileBaseBytes for the log.
// The copies are tables before and after a compaction, and an old and a new snapshot.
const fileCopies, fileBaseBytes = 5, 512 << 20

// TmpfsProblem returns a warning if a data directory on a tmpfs may exceed a container's limit, or "". size is that of
// the tmpfs. Either may be zero for none.
func (c *Config) TmpfsProblem(limit, size int64) string {
	memory, files := c.MemoryBytes, size
	if c.Redis != nil && c.Redis.MaxMemory.MaxBytes > 0 {
		data := min(c.Redis.MaxMemory.MaxBytes, math.MaxInt64/2/fileCopies)
		memory = max(memory, cacheNodeBytes(data))
		files = min(fileCopies*data+fileBaseBytes, cmp.Or(size, math.MaxInt64))
	}
	if limit <= 0 || files > 0 && memory+files <= limit {
		return ""
	}
	advice := "limit the size of the tmpfs"
	if files > 0 {
		advice = fmt.Sprintf("give the container %s, with %s=%s",
			bytesize.Format((memory+files+1<<20-1)>>20<<20), EnvName("memory"), bytesize.Format(memory))
	}
	return fmt.Sprintf("the data directory is on a tmpfs, whose files count toward the container's limit of %s: "+
		"the kernel may kill the node; use a volume on a disk, or %s", bytesize.Format(limit), advice)
}

// MemoryProblem returns a warning if the node may use more memory than its container's limit, or "". limit is in bytes,
// and zero if there is none.
func (c *Config) MemoryProblem(limit int64) string {
	if limit <= 0 || c.MemoryBytes <= limit {
		return ""
	}
	// The container limit of which MemoryBytes is the default share, rounded up to whole MiB.
	enough := (c.MemoryBytes/containerNumerator*containerDenominator + 1<<20 - 1) >> 20 << 20
	advice := fmt.Sprintf("leave --memory at its default, or give the container %s", bytesize.Format(enough))
	if limit < minContainerBytes {
		advice = fmt.Sprintf("give the container at least %s", bytesize.Format(minContainerBytes))
	}
	return fmt.Sprintf("the node may use up to %s of memory, but its container is limited to %s: "+
		"under load the kernel will kill it; %s",
		bytesize.Format(c.MemoryBytes), bytesize.Format(limit), advice)
}

// Memory divides the memory of a node among its components.
type Memory struct {
	// GoLimitBytes is the soft limit of the Go runtime: near it, the garbage collector works harder.
	GoLimitBytes int64
	// GoCeilingBytes is how far that limit may rise if the live data needs it, as for indexes or large commands.
	GoCeilingBytes int64
	// SearchBytes is the memory of the node as search indexes and queries see it. They take it only on demand.
	SearchBytes int64
	// CacheBytes is the size of the state engine's block cache, and MemTableBytes that of one memtable. Memtables are
	// not part of the cache.
	CacheBytes, MemTableBytes int64
	// Account has the budgets of requests and jobs.
	Account account.Limits
	// WindowBytes limits the log entries that are kept for followers.
	WindowBytes int
	// CommandBytes limits one command or transaction, and ListedBytes the reply to KEYS (zero: the default).
	CommandBytes, ListedBytes int
	// PushBytes limits the messages that wait for subscribers, monitors and tracking clients.
	PushBytes int64
	// Script is what one script may take.
	Script command.ScriptMemory
	// ScriptSourceBytes limits the cache of scripts for EVALSHA, and CompiledScriptBytes that of their compiled forms.
	ScriptSourceBytes, CompiledScriptBytes int
	// HeldBytes limits what one command holds (zero: the default).
	HeldBytes int
	// Small is set below MinMemoryBytes. Such a node keeps its memory low at some cost in speed, and empties its caches
	// when it is idle. Only maxmemory, a container's limit or the setting itself makes a node small.
	Small bool
}

// goLimitNumerator and goLimitDenominator leave an eighth for memory that the runtime does not count: the program
// itself, and peaks between collections.
const goLimitNumerator, goLimitDenominator = 7, 8

// minUncountedBytes applies where an eighth is less. The program alone takes about 40 MiB.
const minUncountedBytes = 64 << 20

// smallUncountedBytes applies to small nodes, whose peaks are lower.
const smallUncountedBytes = 44 << 20

// kernelBytes is about what the kernel holds for a busy node besides files: page tables, threads and sockets.
const kernelBytes = 12 << 20

// A command needs commandCopies times its size, in addition to commandBaseBytes for the rest of a small node.
const commandCopies, commandBaseBytes = 6, 72 << 20

// idleNodeBytes is what a node needs besides requests and caches: the part of the program that is in use, its
// memtables, and what the kernel holds for it. minContainerBytes is the smallest container for a node.
const idleNodeBytes, minContainerBytes = 48 << 20, MinSmallMemoryBytes / containerNumerator * containerDenominator

// scriptEighths is the part of a node's memory that one script may hold: about what the caches leave.
const scriptEighths = 3

// Below fullBuffersBytes, a backlog or the reply to KEYS gets 1/bufferShare of the memory. From there on, that share
// covers their defaults. A smaller one would refuse requests that fit into the node's container.
const bufferShare, fullBuffersBytes = 2, 128 << 20

// The sources of scripts get 1/scriptSourceShare of the memory: on the smallest node, some 700 scripts of 4 KB, where
// Redis keeps 500. Compiled scripts are several times as large, but are needed only while they are in use.
const scriptSourceShare, compiledScriptShare = 32, 16

// Reads that run without waiting get 1/readShare of the memory. With maxReadBytes, all replies that they build are
// below the limit of replies in memory.
const readShare, maxReadBytes = 16, 128 << 20

// Undelivered messages get 1/pushShare of the memory. They take it only while clients lag behind.
const pushShare = 4

// minCommandBytes is a value of the default size with its key. Every node accepts that.
const minCommandBytes = katakv.MaxCommandBytes - katakv.MaxValueBytes + katakv.DefaultMaxValueBytes

// maxReplyBytes holds the largest reply with capacity to spare, and maxBacklogBytes a pipeline of some two million
// small commands.
const maxReplyBytes, maxBacklogBytes = 256 << 20, 64 << 20

// usualBytes is the memory up to which all budgets grow with the node's. Of what is beyond, a half (extraCacheShare)
// goes to the cache alone. The rest must hold the garbage between two collections, too.
const usualBytes, extraCacheShare = 1 << 30, 2

// maxWindowBytes is enough for followers that fall behind for a moment. The window fills up even if a node holds
// little.
const maxWindowBytes = 64 << 20

// busyBytes is what connections leave of the account, for the turns of the busy ones, their requests and the garbage
// between two collections.
const busyBytes = 20 << 20

// connectionsOf returns the budget for connections. With its small lane of an eighth, it is five sixths of the total at
// most.
func connectionsOf(total int) int {
	withSmallLane := max(total-busyBytes, total/2)
	return min(total/4*3, withSmallLane/9*8)
}

// Memory divides MemoryBytes among the components. Their budgets are limits that are seldom reached together. A large
// command, a long pipeline or many connections may exceed MemoryBytes, but not what the kernel allows: that is the
// total of the account.
func (c *Config) Memory() Memory {
	m := divideMemory(c.MemoryBytes)
	m.SearchBytes = c.MemoryBytes + c.SpareBytes
	m.GoCeilingBytes = max(divideMemory(m.SearchBytes).GoLimitBytes, m.GoLimitBytes)
	if c.MachineBytes > 0 {
		m.Account.Total = int(max(c.MachineBytes, minContainerBytes) - idleNodeBytes)
	}
	usualShare := c.MachineBytes / containerDenominator * containerNumerator >> 20 << 20
	fillsContainer := c.MachineBytes > 0 && m.SearchBytes >= usualShare
	if fillsContainer {
		// Below the live data, a limit only makes the runtime ration its collections, and then garbage has no bound.
		m.GoCeilingBytes = max(m.GoCeilingBytes, c.MachineBytes/goLimitDenominator*goLimitNumerator-kernelBytes)
	}
	m.Account.Connections = cmp.Or(connectionsOf(m.Account.Total), math.MaxInt)
	if m.CommandBytes = katakv.MaxCommandBytes; m.Small && c.MachineBytes > 0 {
		fitting := (c.MachineBytes - commandBaseBytes) / commandCopies >> 20 << 20
		m.CommandBytes = int(min(max(fitting, minCommandBytes), katakv.MaxCommandBytes))
	}
	m.Account.Reads = int(min(c.MemoryBytes/readShare, maxReadBytes))
	m.Account.Spills = m.Account.Reads
	m.ScriptSourceBytes = int(min(c.MemoryBytes/scriptSourceShare, scriptsource.DefaultMaxBytes))
	m.CompiledScriptBytes = int(min(c.MemoryBytes/compiledScriptShare, lualib.DefaultCacheBytes))
	m.PushBytes = (c.MemoryBytes + c.SpareBytes) / pushShare
	// A script must be able to pass the largest argument on to a command.
	m.Script.HeldBytes = 2 * m.CommandBytes
	if m.SearchBytes >= MinMemoryBytes {
		m.Script.HeldBytes = int(m.SearchBytes / 8 * scriptEighths)
	}
	if m.Account.Total/2 < kv.MaxHeldBytes { // what a command holds is in memory twice
		m.HeldBytes = m.Account.Total / 2
	}
	if m.CommandBytes < katakv.MaxCommandBytes {
		m.Script.ChangeBytes = m.CommandBytes
		m.HeldBytes = 2 * m.CommandBytes // the largest value and a copy
	}
	m.Account.Backlogs = maxBacklogBytes
	if m.SearchBytes < fullBuffersBytes {
		m.Account.Backlogs = int(m.SearchBytes / bufferShare)
		m.ListedBytes = m.Account.Backlogs
	}
	if engineAllocatesInC {
		// The Go runtime does not count memory from C's allocator, so its limits must leave that much unused.
		blocks := pebble.BlockBytes(m.CacheBytes, m.MemTableBytes)
		m.GoLimitBytes, m.GoCeilingBytes = m.GoLimitBytes-blocks, m.GoCeilingBytes-blocks
	}
	return m
}

// divideMemory divides a node's memory target, in bytes, into budgets for the Go heap, the engine's cache and
// memtables, and requests and replies. A small node (below MinMemoryBytes) first sets aside what the program itself
// takes. On a large node, half of the memory beyond usualBytes goes to the cache alone.
func divideMemory(bytes int64) Memory {
	if bytes < MinMemoryBytes {
		m := bytes - minUncountedBytes
		return Memory{
			GoLimitBytes: min(bytes/goLimitDenominator*goLimitNumerator, bytes-smallUncountedBytes),
			CacheBytes:   m / 8 * 3, MemTableBytes: max(m/40, 1<<20),
			Account: divideAccount(int(m)), WindowBytes: int(m / 64), Small: true,
		}
	}
	extraCache := max(bytes-usualBytes, 0) / extraCacheShare
	m := bytes - extraCache
	return Memory{
		GoLimitBytes:  min(bytes/goLimitDenominator*goLimitNumerator, bytes-minUncountedBytes),
		CacheBytes:    m/8*3 + extraCache,
		MemTableBytes: min(m/48, pebble.DefaultMemTableBytes), // further memtables, in bursts, replace cached blocks
		Account:       divideAccount(int(m)),
		WindowBytes:   min(int(m/12), maxWindowBytes),
	}
}

// divideAccount returns the budgets that grow with the memory that a node has for its work, in bytes.
func divideAccount(m int) account.Limits {
	return account.Limits{
		Input: m / 8, Operations: m / 4, LongReads: m / 4, Replies: min(m/4, maxReplyBytes), Jobs: m / 8,
	}
}
