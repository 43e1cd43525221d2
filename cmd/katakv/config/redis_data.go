package config

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
)

const (
	// redisSubdirectory is the data directory within Redis's dir.
	redisSubdirectory = "katakv"
	// furtherPrefix and a dbfilename name the data directory of each further server in the same dir.
	furtherPrefix = "katakv-for-"
)

// DataOwner says whose data directory `katakv redis-server` has found.
type DataOwner struct {
	// Server is this server, for the record of its data directory.
	Server redisfiles.Server
	// Renamed is the dbfilename with which the data was last used, if that was another one.
	Renamed string
	// Neighbor is the dbfilename of the server that has the usual directory, if this one gets a new directory instead.
	Neighbor string
	// unclaimed is set if no server had the directory, and empty if that is the usual one and had no data either.
	unclaimed, empty bool
}

// IsTaken reports whether another server has claimed the directory since it was chosen, given its present record.
func (o DataOwner) IsTaken(recorded redisfiles.Server) bool {
	return o.unclaimed && recorded.DBFilename != "" && recorded.DBFilename != o.Server.DBFilename
}

// IsFurther reports whether another server has the usual data directory in Redis's dir.
func (o DataOwner) IsFurther() bool { return strings.HasPrefix(o.Server.Directory, furtherPrefix) }

// chooseData sets the data directory of `katakv redis-server`: by default a subdirectory of Redis's dir, apart from
// Redis's files. The setting data takes precedence, unless it names dir itself.
func (c *Config) chooseData() {
	var listeners []string
	for _, endpoint := range c.PlainEndpoints() {
		listeners = append(listeners, endpoint.Address)
	}
	self := redisfiles.Server{DBFilename: c.Redis.DBFilename, Listeners: strings.Join(listeners, " ")}
	c.DataOwner.Server = self
	given, _ := filepath.Abs(c.Data)
	if c.Data == "" || given == c.Redis.Dir {
		c.Data, c.DataOwner = findData(c.Redis.Dir, self)
	}
	c.DataOwner.Server.Directory = filepath.Base(c.Data)
}

// findData returns the data directory of a server in Redis's dir.
//
// Servers that share dir differ in their dbfilename and in their listeners. So a server that has changed only one of
// the two finds its data again, and so does one whose RDB file was moved to the new name.
func findData(dir string, self redisfiles.Server) (string, DataOwner) {
	all := claimsIn(dir)
	same := slices.IndexFunc(all, func(c claim) bool { return c.DBFilename == self.DBFilename })
	if same >= 0 {
		return all[same].path, DataOwner{Server: self}
	}
	for _, c := range all {
		if c.DBFilename != "" && (c.listensLike(self) || c.wasMoved(dir, self.DBFilename)) {
			return c.path, DataOwner{Server: self, Renamed: c.DBFilename}
		}
	}
	usual := all[0]
	if usual.DBFilename == "" {
		return usual.path, DataOwner{Server: self, unclaimed: true, empty: !usual.hasData}
	}
	return furtherPath(dir, self.DBFilename, all), DataOwner{Server: self, Neighbor: usual.DBFilename, unclaimed: true}
}

// HasOwnData reports whether a server with this dir of Redis has KataKV's data already.
func HasOwnData(dir string) bool {
	dir = cmp.Or(os.Getenv(EnvName("data")), dir)
	return slices.ContainsFunc(claimsIn(dir), func(c claim) bool { return c.hasData })
}

// YieldData selects a directory of its own for a new server that has lost the race for the usual one, and reports
// whether it has.
func (c *Config) YieldData() bool {
	if !c.DataOwner.empty {
		return false
	}
	c.Data = furtherPath(c.Redis.Dir, c.Redis.DBFilename, claimsIn(c.Redis.Dir))
	c.DataOwner.empty, c.DataOwner.Server.Directory = false, filepath.Base(c.Data)
	return true
}

// furtherPath returns a directory for a new server that none of the others has.
func furtherPath(dir, dbFilename string, all []claim) string {
	path := filepath.Join(dir, furtherPrefix+dbFilename)
	isClaimed := func(c claim) bool { return c.path == path && c.DBFilename != "" }
	for n := 2; slices.ContainsFunc(all, isClaimed); n++ { // its server has been renamed
		path = filepath.Join(dir, fmt.Sprint(furtherPrefix, dbFilename, "-", n))
	}
	return path
}

// claim is a data directory and the server that has last used it. DBFilename is empty if that is unknown.
type claim struct {
	path string
	redisfiles.Server
	// files are those that the server knows.
	files   []redisfiles.Fingerprint
	hasData bool
}

// claimsIn returns the data directories in Redis's dir. The usual one comes first, also if it does not exist.
func claimsIn(dir string) []claim {
	usual := filepath.Join(dir, redisSubdirectory)
	// A directory that `katakv serve` has used must not appear empty.
	id, _, err := datadir.Peek(dir)
	if err == nil && !id.Empty() {
		usual = dir
	}
	all := []claim{readClaim(usual)}
	entries, _ := os.ReadDir(dir) // the node reports errors
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), furtherPrefix) {
			continue
		}
		c := readClaim(filepath.Join(dir, entry.Name()))
		if c.Directory == entry.Name() {
			all = append(all, c)
		}
	}
	return all
}

func readClaim(path string) claim {
	state, _ := datadir.PeekAdoption(path) // the start reports errors, if this is its directory
	record, _ := redisfiles.ParseRecord(state.Record)
	c := claim{path: path, Server: record.Server, files: record.All(), hasData: state.HasData}
	c.DBFilename = cmp.Or(c.DBFilename, record.DBFilename()) // release 0.7.0 has only the latter
	return c
}

// listensLike reports whether the directory's server had the listeners of another.
func (c claim) listensLike(other redisfiles.Server) bool {
	if c.Listeners != "" {
		return c.Listeners == other.Listeners
	}
	// Release 0.7.0 has stored only the first TCP address, in the cluster map.
	id, m, _ := datadir.Peek(c.path)
	if m == nil || m.Node(id.Node) == nil {
		return true
	}
	first, _, _ := strings.Cut(other.Listeners, " ")
	return portOf(m.Node(id.Node).Addresses.Plain) == portOf(first)
}

// portOf returns the port of a TCP address, or "" for the path of a socket.
func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// wasMoved reports whether the server's RDB file has a new name now.
func (c claim) wasMoved(dir, name string) bool {
	_, oldErr := os.Stat(filepath.Join(dir, c.DBFilename))
	info, err := os.Stat(filepath.Join(dir, name))
	if oldErr == nil || err != nil {
		return false
	}
	return slices.ContainsFunc(c.files, func(f redisfiles.Fingerprint) bool {
		return f.Size == info.Size() && f.ModTime.Equal(info.ModTime())
	})
}
