package redisconf

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/placement"
)

// Config is the effective configuration of one server. Its paths are absolute, except for the names of data files.
type Config struct {
	// Port and TLS.Port are opened on each address of Bind. Zero disables a port.
	Port int
	Bind []BindAddress
	TLS  TLS
	// UnixSocket is empty if there is none. A UnixSocketMode of zero leaves the permissions to the umask.
	UnixSocket, UnixSocketGroup string
	UnixSocketMode              fs.FileMode
	// KeepAlive is the TCP keepalive interval. Zero selects the default, and a negative value disables it.
	KeepAlive  time.Duration
	MaxClients int // zero: derived from the open file limit

	ProtectedMode bool
	Accounts      Accounts
	Renames       access.Renames
	// DebugCommand is the value of enable-debug-command: "no", "local" or "yes".
	DebugCommand string

	// Dir contains Redis's data files, which the other fields of this group select and describe.
	Dir, DBFilename, AppendFilename, AppendDirname string
	AppendOnly, AOFLoadTruncated, RDBChecksum      bool
	RDBCompression                                 bool
	SavePoints                                     bgsave.Points
	// OnSignal says whether a stop by a signal takes a snapshot.
	OnSignal bgsave.Shutdown

	Databases    int
	MaxMemory    placement.DatabaseLimit // maxmemory and its policy
	MaxBulkBytes int
	MinReplicas  int // min-replicas-to-write
	// Parameters are applied as by CONFIG SET, in order. Later values override earlier ones.
	Parameters []Parameter

	LogLevel slog.Level
	LogFile  string // empty: standard output
	LogJSON  bool
	Syslog   Syslog

	Daemonize bool
	// Supervised is the value of the directive: "no", "auto", "systemd" or "upstart".
	Supervised string
	PIDFile    string

	// Ignored lists the irrelevant directives that were given, sorted by name.
	Ignored []string
	// Warnings describe directives that take effect with another value, in part, or not at all.
	Warnings []string

	// given has the last arguments of each directive, and tolerated the names in [Environment.IgnoreDirectives].
	given     map[string]string
	tolerated []string
	// subjects has the result of subjectOf for each directive that was given.
	subjects []string
	// files are the paths of the configuration files that were read.
	files    []string
	hasPeers bool // see [Environment]
}

// BindAddress is one argument of the bind directive.
type BindAddress struct {
	Host string // "0.0.0.0" and "::" stand for all interfaces
	// Optional addresses are skipped if the machine does not have them.
	Optional bool
}

// Parameter is a directive that CONFIG SET also changes.
type Parameter struct{ Name, Value string }

// Syslog describes the optional copy of the log.
type Syslog struct {
	Enabled         bool
	Ident, Facility string
}

// Redis's defaults.
const (
	defaultPort    = 6379
	defaultPIDFile = "/var/run/redis.pid" // only for a daemon
)

// unnamedDBFile replaces an empty dbfilename, with which Redis neither loads nor writes an RDB file. SAVE still needs
// a name.
const unnamedDBFile = "katakv-snapshot.rdb"

// defaults returns the configuration of a redis-server that was given no directives. Dir is the working directory.
func defaults() (*Config, error) {
	dir, err := os.Getwd()
	if os.IsPermission(err) { // root in a container may be able to enter its volume only after it has switched users
		dir, err = syscall.Getwd()
	}
	return &Config{
		Port: defaultPort, Bind: []BindAddress{{Host: "0.0.0.0"}, {Host: "::", Optional: true}},
		ProtectedMode: true, DebugCommand: "no", Supervised: "no",
		Dir: dir, DBFilename: "dump.rdb", AppendFilename: "appendonly.aof", AppendDirname: "appendonlydir",
		SavePoints: bgsave.DefaultPoints(), RDBCompression: true,
		AOFLoadTruncated: true, RDBChecksum: true, Databases: slot.Single, MaxBulkBytes: katakv.MaxValueBytes,
		// The cluster stores these, so each start must reset what an earlier configuration or CONFIG SET has left.
		// script-timeout is not reset: a configuration that Redis must also accept cannot contain it.
		Parameters: []Parameter{
			{"notify-keyspace-events", ""},
			{"search-default-dialect", "1"},
			{"bf-error-rate", "0.01"},
			{"bf-initial-size", "100"},
			{"bf-expansion-factor", "2"},
			{"busy-reply-threshold", fmt.Sprint(placement.DefaultBusyThreshold.Milliseconds())},
		},
		TLS:    TLS{authClients: "yes"},
		Syslog: Syslog{Ident: "redis", Facility: "local0"},
		given:  map[string]string{},
	}, err
}

// Load reads the arguments of redis-server: an optional file, then directives such as "--port 6380". A first or last
// argument "-" also reads directives from stdin. Later directives override earlier ones.
func Load(args []string, stdin io.Reader, env Environment) (*Config, error) {
	c, err := defaults()
	if err != nil {
		return nil, err
	}
	c.hasPeers = env.HasPeers
	c.tolerated = strings.Fields(strings.ToLower(strings.ReplaceAll(env.IgnoreDirectives, ",", " ")))
	read := c.readSources
	if env.Stack != nil && !env.Stack.IsLauncher {
		read = c.readAsImage
	}
	if err := read(args, stdin, env.Stack); err != nil {
		return nil, err
	}
	if err := c.finish(); err != nil {
		return nil, err
	}
	return c, nil
}

// Files returns the directives that select Redis's data files.
func (c *Config) Files() redisfiles.Settings {
	return redisfiles.Settings{
		Dir: c.Dir, DBFilename: c.DBFilename, AppendOnly: c.AppendOnly, AppendFilename: c.AppendFilename,
		AppendDirname: c.AppendDirname,
	}
}

// Given reports whether the configuration contains a directive.
func (c *Config) Given(name string) bool {
	_, given := c.given[name]
	return given
}

// warnf adds to Warnings, unless they have the same text.
func (c *Config) warnf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.Warnings, text) {
		c.Warnings = append(c.Warnings, text)
	}
}

// finish completes the configuration after all directives have been read, since they may come in any order. It resolves
// relative paths against dir, and checks what depends on several directives: ports, users and TLS.
func (c *Config) finish() error {
	// Creating the directory would hide a misspelled path or a missing mount, and start without the data.
	if info, err := os.Stat(c.Dir); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
		return fmt.Errorf("dir: %s is not an existing directory", c.Dir)
	}
	if c.Daemonize && !c.Given("pidfile") {
		c.PIDFile = defaultPIDFile
	}
	if c.Given("dbfilename") && c.given["dbfilename"] == "" {
		c.SavePoints = nil
	}
	// Redis makes dir its working directory before it opens any of these files.
	for _, path := range []*string{
		&c.UnixSocket, &c.LogFile, &c.PIDFile, &c.Accounts.File,
		&c.TLS.CertFile, &c.TLS.KeyFile, &c.TLS.CAFile, &c.TLS.CADir,
	} {
		*path = c.resolve(*path)
	}
	slices.Sort(c.Ignored)
	c.Ignored = slices.Compact(c.Ignored)
	if c.Port != 0 && c.Port == c.TLS.Port {
		return fmt.Errorf("port and tls-port are both %d: add 'port 0' to accept only TLS connections", c.Port)
	}
	_, err := c.Accounts.Users()
	return errors.Join(err, c.TLS.finish())
}

// resolve returns the absolute form of a path that is relative to Dir. An empty path stays empty.
func (c *Config) resolve(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(c.Dir, path)
}

// Reported returns what CONFIG needs of the table and of this configuration.
func (c *Config) Reported() parameters.Directives {
	d := parameters.Directives{Fixed: map[string]string{}, Ignored: map[string]string{}, MayIgnore: mayIgnore}
	for name, row := range index {
		if row.value.get != nil {
			d.Fixed[name] = row.value.get(c)
		}
	}
	for _, name := range c.Ignored {
		if !isSecret(name) {
			d.Ignored[name] = c.given[name]
		}
	}
	return d
}

// mayIgnore reports whether CONFIG SET accepts a value without effect, as the start would. It accepts no path.
func mayIgnore(name, value string) bool {
	row := lookup(name)
	isPath := strings.HasSuffix(name, "-file") || strings.HasSuffix(name, "dirname") || name == "search-ext-load"
	return row != nil && !isPath && row.ignores([]string{value})
}
