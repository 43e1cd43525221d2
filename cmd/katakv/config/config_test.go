package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/bytesize"
)

// load runs Load over flags ("name=value"), environment and the text of a file.
func load(t *testing.T, flags []string, env map[string]string, file string) (config.Config, error) {
	t.Helper()
	values := config.NewValues()
	for _, f := range flags {
		name, text, _ := strings.Cut(f, "=")
		if err := set(values, name, text); err != nil {
			return config.Config{}, err
		}
	}
	path := ""
	if file != "" {
		path = filepath.Join(t.TempDir(), "katakv.yaml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return values.Load(path, func(name string) (string, bool) { v, ok := env[name]; return v, ok })
}

func set(values *config.Values, name, text string) error {
	for _, v := range values.All() {
		if v.Name() == name {
			return v.Set(text)
		}
	}
	return fmt.Errorf("no setting %s", name)
}

func TestPrecedence(t *testing.T) {
	file := "data: /file\nzone: file\ntick-interval: 50ms # a comment\ncores: 2\n"
	env := map[string]string{"KATAKV_DATA": "/env", "KATAKV_ZONE": "env", "KATAKV_LOG_LEVEL": ""}
	cfg, err := load(t, []string{"data=/flag"}, env, file)
	if err != nil {
		t.Fatal(err)
	}
	want := config.Default()
	want.Data, want.Zone, want.TickInterval, want.Cores = "/flag", "env", 50*time.Millisecond, 2
	if cfg != want {
		t.Fatalf("got  %+v\nwant %+v", cfg, want)
	}
}

// TestEverySettingIsReadEverywhere sets each setting by flag, environment and file to its own text.
func TestEverySettingIsReadEverywhere(t *testing.T) {
	readEverywhere(t, "join") // it excludes peers
	readEverywhere(t, "peers", "initial-password-file", "initial-settings")
}

func readEverywhere(t *testing.T, except ...string) {
	other := map[string]string{
		"data": "/x", "peer-listen": "127.0.0.1:1", "cluster-listen": "127.0.0.1:2", "plain-listen": "127.0.0.1:3",
		"http-listen": "127.0.0.1:4", "advertise-peer": "a:1", "advertise-cluster": "b:2", "advertise-plain": "c:3",
		"advertise-http": "d:4", "zone": "z", "join": "e:5,f:6", "cores": "3", "memory": "1GiB", "capacity": "2GiB", "copy-rate": "8MiB", "sync": "everysec", "insecure-listen": "true",
		"tls-cert": "/c", "tls-key": "/k", "tls-ca": "/a", "tls-mode": "prefer", "tls-auth-clients": "true", "reset-password-file": "/p", "archive-key-file": "/r", "follow-password-file": "/f", "follow-ca": "/o",
		"sentinel-listen": "127.0.0.1:5", "advertise-sentinel": "g:7", "sentinel-master-name": "shop", "sentinel-auth": "true", "sentinel-watchdog": "5s", "shutdown-quorum-wait": "1h0m0s", "shutdown-delay": "2s",
		"peers": "a:1,e:5", "initial-password-file": "/i", "initial-settings": "shards=3",
		"single": "true", "password-file": "/s", "watch-password-file": "/w", "statefulset": "db",
		"cluster-secret-file": "/e", "cluster-secret-mode": "prefer",
		"tick-interval": "20ms", "request-timeout": "1s", "log-level": "debug", "log-format": "json",
	}
	var flags []string
	env := map[string]string{}
	var file strings.Builder
	for _, name := range config.Names() {
		if slices.Contains(except, name) {
			continue
		}
		text, ok := other[name]
		if !ok {
			t.Fatalf("this test has no value for %s", name)
		}
		flags = append(flags, name+"="+text)
		env[config.EnvName(name)] = text
		fmt.Fprintf(&file, "%s: %s\n", name, text)
	}
	byFlag, err1 := load(t, flags, nil, "")
	byEnv, err2 := load(t, nil, env, "")
	byFile, err3 := load(t, nil, nil, file.String())
	if err1 != nil || err2 != nil || err3 != nil {
		t.Fatal(err1, err2, err3)
	}
	if byFlag != byEnv || byEnv != byFile {
		t.Fatalf("flags, environment and file differ:\n%+v\n%+v\n%+v", byFlag, byEnv, byFile)
	}
	values := config.NewValues()
	for _, v := range values.All() {
		if v.String() == other[v.Name()] {
			t.Errorf("%s: the value of this test is the default", v.Name())
		}
		if err := v.Set(other[v.Name()]); err != nil || v.String() != other[v.Name()] {
			t.Errorf("%s: got %q (%v), want %q", v.Name(), v.String(), err, other[v.Name()])
		}
	}
}

func TestRefusals(t *testing.T) {
	certificates := []string{"tls-cert=a", "tls-key=b", "tls-ca=c"}
	tests := []struct {
		name  string
		flags []string
		env   map[string]string
		file  string
		want  string // pattern of the error; empty for none
	}{
		{"defaults", nil, nil, "", ""},
		{"no data", []string{"data="}, nil, "", `--data DIR`},
		{"beyond loopback", []string{"plain-listen=0.0.0.0:7300", "advertise-plain=h:1"}, nil, "", `plain-listen: .*--insecure-listen`},
		{"beyond loopback, every interface", []string{"http-listen=:7400", "advertise-http=h:1"}, nil, "", `http-listen: .*--insecure-listen`},
		{"beyond loopback, by name", []string{"peer-listen=example.com:1"}, nil, "", `peer-listen: .*--insecure-listen`},
		{"beyond loopback, among nodes with certificates", append(certificates, "peer-listen=192.0.2.1:1"), nil, "", ""},
		{"beyond loopback, while some have none", append(certificates, "peer-listen=192.0.2.1:1", "tls-mode=prefer"), nil, "", `peer-listen: .*--tls-mode require`},
		{"beyond loopback, clients with TLS", append(certificates, "plain-listen=192.0.2.1:1"), nil, "", ""},
		{"beyond loopback, clients with and without TLS", append(certificates, "http-listen=192.0.2.1:1", "tls-mode=prefer"), nil, "", `http-listen: .*passwords.*--tls-mode require`},
		{"a third of TLS", []string{"tls-cert=a"}, nil, "", `tls-cert: TLS also requires tls-key and tls-ca`},
		{"TLS of a client", nil, map[string]string{"KATAKV_TLS_CA": "c"}, "", `tls-ca \(\$KATAKV_TLS_CA\): TLS also requires tls-cert and tls-key`},
		{"wrong in file", nil, nil, "cores: 65", `cores .file .*: 65 is not between`},
		{"certificates without TLS", []string{"tls-auth-clients=true"}, nil, "", `tls-auth-clients: .*--tls-cert`},
		{"no such mode", []string{"tls-mode=perhaps"}, nil, "", `neither prefer nor require`},
		{"beyond loopback, allowed", []string{"peer-listen=192.0.2.1:1", "insecure-listen=true"}, nil, "", ""},
		{"no syncs", []string{"sync=no"}, nil, "", `"no" is neither always nor everysec`},
		{"hardly a copy", []string{"copy-rate=1KiB"}, nil, "", `copy-rate: 1KiB per second`},
		{"join without a port", []string{"join=a:1,b"}, nil, "", `join: "b" has no port`},
		{"join nowhere", []string{"join=:7100"}, nil, "", `join: cannot dial :7100`},
		{"unspecified needs advertise", []string{"peer-listen=0.0.0.0:1", "insecure-listen=true"}, nil, "", `advertise-peer: others cannot dial 0.0.0.0:1`},
		{"unspecified with advertise", []string{"peer-listen=[::]:1", "advertise-peer=h:1", "insecure-listen=true"}, nil, "", ""},
		{"advertise unspecified", []string{"advertise-peer=0.0.0.0:1"}, nil, "", `cannot dial`},
		{"advertise no port", []string{"advertise-http=h:0"}, nil, "", `cannot dial`},
		{"IPv6 loopback", []string{"peer-listen=[::1]:1"}, nil, "", ""},
		{"mapped loopback", []string{"peer-listen=[::ffff:127.0.0.1]:1"}, nil, "", ""},
		{"IPv6 without brackets", []string{"peer-listen=::1:80"}, nil, "", `brackets`},
		{"no port", []string{"peer-listen=localhost"}, nil, "", `has no port`},
		{"bad port", []string{"peer-listen=localhost:99999"}, nil, "", `between 0 and 65535`},
		{"same port twice", []string{"peer-listen=127.0.0.1:7200"}, nil, "", `peer-listen and cluster-listen are both`},
		{"kernel's ports", []string{"peer-listen=127.0.0.1:0", "cluster-listen=127.0.0.1:0"}, nil, "", ""},
		{"two findings", []string{"cores=65", "log-format=xml"}, nil, "", `(?s)cores: .*log-format: `},
		{"cores not a number", []string{"cores=two"}, nil, "", `not an integer`},
		{"little memory", []string{"memory=10MiB"}, nil, "", `memory: 10MiB is too little`},
		{"bad size", nil, map[string]string{"KATAKV_MEMORY": "much"}, "", `memory \(\$KATAKV_MEMORY\): "much" is not a size`},
		{"bad duration", nil, nil, "data: /x\ntick-interval: 5", `tick-interval \(file .*\): "5" is not a duration`},
		{"tick out of bounds", []string{"tick-interval=1us"}, nil, "", `tick-interval`},
		{"timeout out of bounds", []string{"request-timeout=1us"}, nil, "", `request-timeout`},
		{"bad level", []string{"log-level=loud"}, nil, "", `not a log level`},
		{"bad bool", []string{"insecure-listen=perhaps"}, nil, "", `neither true nor false`},
		{"unknown in file", nil, nil, "data: /x\npeer-listn: a", `line 2: unknown setting "peer-listn": did you mean peer-listen\?`},
		{"list in file", nil, nil, "zone: [a, b]", `zone takes one value`},
		{"no mapping", nil, nil, "just words", `name: value`},
		{"two documents", nil, nil, "zone: a\n---\nzone: b", `more than one document`},
		{"twice in file", nil, nil, "zone: a\nzone: b", `already defined`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			flags := append([]string{"data=/x"}, test.flags...)
			_, err := load(t, flags, test.env, test.file)
			switch {
			case test.want == "" && err != nil:
				t.Fatalf("got %v, want no error", err)
			case test.want != "" && (err == nil || !regexp.MustCompile(test.want).MatchString(err.Error())):
				t.Fatalf("got %v, want an error that matches %q", err, test.want)
			}
		})
	}
}

func TestFileIsMissing(t *testing.T) {
	_, err := config.NewValues().Load(filepath.Join(t.TempDir(), "none.yaml"), os.LookupEnv)
	if err == nil || !strings.Contains(err.Error(), "none.yaml") {
		t.Fatalf("got %v, want an error that names the file", err)
	}
}

func TestMemoryFits(t *testing.T) {
	for _, bytes := range []int64{config.MinSmallMemoryBytes, config.MinMemoryBytes - 1<<20, config.MinMemoryBytes, config.EarlierMemoryBytes, 8 << 30} {
		cfg := config.Default()
		cfg.MemoryBytes = bytes
		m := cfg.Memory()
		engine, others := m.CacheBytes+2*m.MemTableBytes, int64(m.Account.Operations)+int64(m.WindowBytes)
		most := bytes / 8 * 7 // the runtime's limit, and with cgo what the engine takes beside it
		if engine+others > most || m.GoLimitBytes > most {
			t.Errorf("%s: engine %s, others %s, limit of the runtime %s", bytesize.Format(bytes), bytesize.Format(engine),
				bytesize.Format(others), bytesize.Format(m.GoLimitBytes))
		}
	}
}

func TestNearest(t *testing.T) {
	names := config.Names()
	for word, want := range map[string]string{
		"peer-lisen": "peer-listen", "date": "data", "memry": "memory", "quite-another-thing": "", "x": "",
	} {
		if got := config.Nearest(word, names); got != want {
			t.Errorf("Nearest(%q): got %q, want %q", word, got, want)
		}
	}
}

func TestInitialPasswordProtectsTheEmptyNode(t *testing.T) {
	cfg := config.Config{InsecureListen: true, Formation: config.Formation{PasswordFile: "password"}}
	if !cfg.Protected() {
		t.Error("remote clients need no password before the cluster has formed")
	}
}

func TestLists(t *testing.T) {
	want := []string{"a:7100", "b:7100"}
	for _, name := range []string{"peers", "join"} {
		for _, list := range []string{
			"a:7100, b:7100", "[a:7100, b:7100]", "\r\n  - a:7100\r\n  - b:7100\r\n", ">\n  a:7100,\n  b:7100\n",
		} {
			cfg, err := load(t, []string{"data=d", "advertise-peer=a:7100"}, nil, name+": "+list)
			if err != nil || !slices.Equal(cfg.JoinPeers(), want) {
				t.Errorf("%s: %q: got %q, %v, want %q", name, list, cfg.JoinPeers(), err, want)
			}
		}
		cfg, err := load(t, []string{"data=d", "advertise-peer=a:7100", name + "=a:7100, b:7100"}, nil, "")
		if err != nil || !slices.Equal(cfg.JoinPeers(), want) {
			t.Errorf("--%s: got %q, %v, want %q", name, cfg.JoinPeers(), err, want)
		}
	}
	if _, err := load(t, nil, nil, "join:\n  - a: 7100\n"); err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("a list of maps: got %v, want an error that names the line", err)
	}
}

func TestNullIsEmpty(t *testing.T) {
	cfg, err := load(t, []string{"data=d"}, nil, "join: null\ntls-cert: ~\nzone: \"null\"\n")
	if err != nil || cfg.Join != "" || cfg.TLS.Cert != "" || cfg.Zone != "null" {
		t.Errorf("got join %q, tls-cert %q, zone %q, %v", cfg.Join, cfg.TLS.Cert, cfg.Zone, err)
	}
}
