package redisconf

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/testbed/require"
)

// inDirectory makes a new directory with these files the working directory.
func inDirectory(t *testing.T, files map[string]string) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	return dir
}

func loadText(text string) (*Config, error) {
	return Load([]string{"-"}, strings.NewReader(text), Environment{})
}

func TestLaterSourcesOverrideEarlierOnes(t *testing.T) {
	dir := inDirectory(t, map[string]string{
		"redis.conf":    "port 1\nmaxclients 1\ntls-ca-cert-dir a\nlogfile log\ndir data\ninclude d/*.conf\ninclude none*",
		"data/d/b.conf": "dbfilename b.rdb\nsave 60 1",
		"data/d/a.conf": "dbfilename a.rdb\nio-threads 4\nsave ''",
		// macOS leaves such files beside those that it copies.
		"data/d/._a.conf": "\x00\x05\x16\x07",
	})
	c, err := Load([]string{"redis.conf", "--port", "3", "--maxmemory", "", "--bind", "* -::1", "-"}, strings.NewReader("port 2\nmaxclients 2"), Environment{})
	if err != nil {
		t.Fatal(err)
	}
	got := []any{c.Port, c.MaxClients, c.DBFilename, c.LogFile, c.Bind, c.Ignored, c.SavePoints.String()}
	want := []any{
		3, 2, "b.rdb", filepath.Join(dir, "data", "log"),
		[]BindAddress{{"0.0.0.0", false}, {"::1", true}},
		[]string{"io-threads"},
		"60 1",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const text = "# a comment\n\n  PORT\t7000  \nRequirePass \"pä ß\"\n"
	windows, wide := strings.ReplaceAll(text, "\n", "\r\n"), []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(windows)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, variant := range []string{text, windows, "\ufeff" + windows, string(wide), strings.TrimSpace(text)} {
		if c, err := loadText(variant); err != nil || c.Port != 7000 || c.Accounts.Password != "pä ß" {
			t.Errorf("%q: got %+v, %v", variant, c, err)
		}
	}
	// Otherwise the comment would hide the password.
	if _, err := loadText(strings.ReplaceAll(text, "\n", "\r")); err == nil {
		t.Error("a file whose lines end with a carriage return alone was read as one comment")
	}
}

func TestErrors(t *testing.T) {
	inDirectory(t, map[string]string{"loop.conf": "include loop.conf", "dump.rdb": "REDIS0011", "users.acl": "\nusr a"})
	const withTLS = "tls-port 1\ntls-cert-file c\ntls-key-file k\n"
	for text, want := range map[string]string{
		"\nport 70000":                               `line 2: port: "70000" is not an integer from 0 to 65535`,
		"port 1 # a comment":                         "wrong number of arguments",
		"prot 1":                                     `unknown directive "prot"`,
		"cluster-listen :1":                          "unknown directive",
		"requirepass=secret":                         "requirepass: separate",
		"requirepass 'secret":                        "unbalanced quotes",
		"requirepass my secret":                      "wrong number of arguments",
		"user a on >secret +nothing":                 "line 1: user: Error in ACL SETUSER modifier '+nothing'",
		"user a on db=1":                             "user:",
		"user a\nuser a":                             "defined twice",
		"user a\naclfile users.acl":                  "cannot be combined",
		"aclfile users.acl":                          "users.acl, line 2",
		"aclfile absent":                             "read the ACL file",
		"replicaof 127.0.0.1 1":                      "katakv import",
		"cluster-enabled yes":                        "KATAKV_CLUSTER_LISTEN",
		"min-replicas-to-write 1":                    "not supported",
		"loadmodule /x/libredis_cell.so":             "built in",
		"loadmodule libvalkey_ldap.so a secret":      "LDAP",
		"ldap.servers ldap://directory":              "unknown directive",
		"loadmodule redisearch.so DEFAULT_DIALECT 9": "DEFAULT_DIALECT",
		"tls-ciphersuites TLS_AES_256_GCM_SHA384":    "not supported",
		"tls-auth-clients-user CN":                   "not supported",
		"tls-key-file-pass secret":                   "not supported",
		"include loop.conf":                          "includes itself",
		"include absent.conf":                        "no such file",
		"include dump.rdb":                           "is an RDB file",
		"dir absent":                                 "not an existing directory",
		"dbfilename ../dump.rdb":                     "not a path",
		"maxmemory 1tb":                              "not a size",
		"maxmemory-policy lru":                       "must be one of",
		"notify-keyspace-events Q":                   "notify-keyspace-events",
		"timeout -1":                                 "between 0 and",
		"rename-command flushal ''":                  "no such command",
		"rename-command get set":                     "exists already",
		"tls-port 6379":                              "port 0",
		"tls-port 1":                                 "requires tls-cert-file",
		withTLS:                                      "requires tls-ca-cert-file",
		withTLS + "tls-auth-clients no\ntls-protocols TLSv1.1": "must include TLSv1.2",
		withTLS + "tls-auth-clients no\ntls-ciphers RC4":       "must include an ECDHE cipher",
	} {
		_, err := loadText(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want an error with %q and without the password", text, err, want)
		}
	}
}

func TestUsers(t *testing.T) {
	inDirectory(t, map[string]string{"app.acl": "user app on >a\"b ~app:* +get\r\n", "all.acl": "user default off"})
	p := "#" + access.Hash([]byte("p"))
	const everything = "~* &* +@all"
	for _, test := range []struct {
		text, override string
		want           []string // parts of each user's description
	}{
		{"", "", []string{"default on nopass " + everything}},
		{"requirepass p", "", []string{"default on " + p + " " + everything}},
		{"requirepass old", "p", []string{"default on " + p + " " + everything}},
		{"requirepass p\nuser default on nopass +get", "", []string{"default on nopass resetchannels -@all +get"}},
		{"user default on >old ~a +get", "p", []string{"default on " + p + " ~a resetchannels -@all +get"}},
		{"user a on\nacl-pubsub-default allchannels", "", []string{"a on &* -@all", "default on nopass"}},
		{"requirepass p\naclfile app.acl", "", []string{"app on #" + access.Hash([]byte(`a"b`)), "default on " + p}},
		{"aclfile all.acl", "", []string{"default off"}},
	} {
		c, err := loadText(test.text)
		if err != nil {
			t.Fatalf("%q: %v", test.text, err)
		}
		c.Accounts.OverridePassword = test.override
		users, err := c.Accounts.Users()
		describes := func(u *access.User, want string) bool {
			return strings.Contains(strings.ReplaceAll(u.String(), " sanitize-payload", ""), want)
		}
		if err != nil || !slices.EqualFunc(users, test.want, describes) {
			t.Errorf("%q: got %v, %v, want %q", test.text, users, err, test.want)
		}
	}
}

func TestCipherLists(t *testing.T) {
	const rsa256 = tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
	for list, want := range map[string]int{
		"": 6, "DEFAULT:!MEDIUM": 6, "HIGH:!aNULL:!MD5:@STRENGTH": 6, "EECDH+AESGCM": 4, "ALL:!AES128:AES128": 4,
		"ALL:-AES:AES256": 4, "ECDHE-RSA-AES256-GCM-SHA384:DHE-RSA-AES256-SHA": 1,
	} {
		if ids, err := parseCiphers(list); err != nil || len(ids) != want || !slices.Contains(ids, rsa256) {
			t.Errorf("%q: got %v, %v, want %d ciphers", list, ids, err, want)
		}
	}
}

// TestQuotedValuesSurvive writes random passwords as CONFIG REWRITE does, between lines of random directives.
func TestQuotedValuesSurvive(t *testing.T) {
	inDirectory(t, nil)
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	names, words := Names(), []string{"", "0", "-1", "yes", "no", `""`, "'", "*", "-", "1gb", "(", "\\", "\x00", "99999999999"}
	for range 3000 {
		var password, quoted strings.Builder
		for range random.IntN(8) {
			b := byte(random.IntN(256))
			password.WriteByte(b)
			fmt.Fprintf(&quoted, `\x%02x`, b)
		}
		line := names[random.IntN(len(names))]
		for range random.IntN(4) {
			line += " " + words[random.IntN(len(words))]
		}
		c, err := loadText(line + "\nrequirepass \"" + quoted.String() + `"`)
		if err == nil && c.Accounts.Password != password.String() {
			t.Fatalf("after %q: got the password %q, want %q", line, c.Accounts.Password, password.String())
		}
	}
}

func TestSavePoints(t *testing.T) {
	for text, want := range map[string]string{
		"port 1": "3600 1 300 100 60 10000", "save 9 1\nsave 8 2 7 3": "9 1 8 2 7 3", "save 9 1\nsave \"\"": "",
		`save "9 1"`: "9 1",
	} {
		if c, err := loadText(text); err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := c.SavePoints.String(); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
