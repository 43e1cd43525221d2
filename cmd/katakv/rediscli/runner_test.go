package rediscli_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/cmd/katakv/rediscli"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/testbed/require"
)

// outcome is what a script sees of a run.
type outcome struct {
	code           int
	stdout, stderr string
}

// invocation is a command line. ADDRESS in args stands for the server's host and port.
type invocation struct{ args, stdin, password string }

func (i invocation) words(address string) []string {
	host, port, _ := net.SplitHostPort(address)
	return append([]string{"-h", host, "-p", port}, strings.Fields(strings.ReplaceAll(i.args, "ADDRESS", address))...)
}

func (i invocation) substitute(t *testing.T, address string, p rediscli.Process) outcome {
	var stdout, stderr strings.Builder
	p.Name, p.Stdin, p.Stdout, p.Stderr = cmp.Or(p.Name, "redis-cli"), strings.NewReader(i.stdin), &stdout, &stderr
	if p.Getenv == nil {
		p.Getenv = func(name string) string { return map[string]string{"REDISCLI_AUTH": i.password}[name] }
	}
	code := rediscli.Run(t.Context(), p, i.words(address))
	return outcome{code, stdout.String(), stderr.String()}
}

func (i invocation) original(t *testing.T, address string) outcome {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), require.Tool(t, "redis-cli"), i.words(address)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.Env = strings.NewReader(i.stdin), &stdout, &stderr, []string{}
	if i.password != "" {
		cmd.Env = []string{"REDISCLI_AUTH=" + i.password}
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return outcome{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func compare(t *testing.T, address string, invocations ...invocation) {
	t.Helper()
	for _, i := range invocations {
		if got, want := i.substitute(t, address, rediscli.Process{}), i.original(t, address); got != want {
			t.Errorf("%+v:\ngot  %#v\nwant %#v", i, got, want)
		}
	}
}

func TestAuthenticationAsInRedisCLI(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	address := require.Redis(t, "--requirepass", "secret", "--unixsocket", socket, "--user", "app", "on", ">own", "+@all")
	for _, args := range []string{
		"ping", "-e ping", "--raw incr n", "-a secret ping", "--pass secret --no-auth-warning ping", "-a wrong ping",
		"-a wrong -e ping", "--user app --pass own acl whoami", "--user app ping", "-n 1 ping", "-a secret -n 99 ping",
		"-u redis://secret@ADDRESS ping", "-u redis://app:own@ADDRESS/2 acl whoami", "-a secret -s " + socket + " ping",
		"-s " + socket + "-absent ping", "--scan",
	} {
		compare(t, address, invocation{args: args})
	}
	compare(t, address, invocation{args: "ping", password: "secret"}, invocation{args: "-a secret ping", password: "old"},
		invocation{stdin: "ping\nauth secret\nping\n"})
	compare(t, require.FreeAddr(t), invocation{args: "ping"}, invocation{stdin: "ping\n"})

	valkey := rediscli.Process{Name: "valkey-cli", Getenv: func(name string) string {
		return map[string]string{"VALKEYCLI_AUTH": "secret", "REDISCLI_AUTH": "old"}[name]
	}}
	if got := (invocation{args: "ping"}).substitute(t, address, valkey); got != (outcome{stdout: "PONG\n"}) {
		t.Errorf("with VALKEYCLI_AUTH: got %+v", got)
	}
}

func TestRepliesAsInRedisCLI(t *testing.T) {
	address := require.Redis(t)
	const typedCommands = `flushall
		set "a key" "\x00\xff\"\\\n'"
		get "a key"
		get absent
		rpush list 1 2 3 4 5 6 7 8 9 10
		lrange list 0 -1
		keys absent
		hset hash field value
		hgetall hash
		hgetall absent
		sadd set member
		smembers set
		zadd ranks 1.5 member
		zscore ranks member
		eval "return {1, {'a', {}, {'b', 'c'}}, false, {err = 'E'}}" 0
		eval "redis.setresp(3) return true" 0
		incr list
		set unbalanced "quote

		2 incr n
		info cluster
		select 1
		dbsize
		quit
		ping`
	for _, args := range []string{"", "-e", "--no-raw", "-3", "-3 --no-raw"} {
		compare(t, address, invocation{args: args, stdin: typedCommands})
	}
	compare(t, address, invocation{args: "-a unneeded ping"}, invocation{args: "-r 3 -i 0.001 ping"},
		invocation{args: "-x echo", stdin: "two\nlines"}, invocation{args: "--scan --pattern l*"},
		invocation{args: "-e incr list"}, invocation{args: "echo -e"}, invocation{stdin: "ping"})
}

// serve answers the first command of each connection with reply, and hangs up.
func serve(t *testing.T, reply string) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 1024))
			_, _ = io.WriteString(conn, reply)
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestUnavailableServersAsInRedisCLI(t *testing.T) {
	compare(t, serve(t, "-LOADING Redis is loading the dataset in memory\r\n"),
		invocation{args: "ping"}, invocation{args: "-e ping"}, invocation{args: "--no-raw ping"})
	compare(t, serve(t, ""), invocation{args: "ping"}, invocation{args: "shutdown"})
	compare(t, serve(t, "-MOVED 1 "+serve(t, "+OK\r\n")+"\r\n"), invocation{args: "get k"}, invocation{args: "-c get k"})
	compare(t, serve(t, "*3\r\n+subscribe\r\n+c\r\n:1\r\n*3\r\n+message\r\n+c\r\n+hello\r\n"), invocation{args: "subscribe c"})
}

func TestTLS(t *testing.T) {
	dir := t.TempDir()
	for name, host := range map[string]string{"server": "DNS:redis.test", "other": "IP:127.0.0.1"} {
		out, err := exec.CommandContext(t.Context(), require.Tool(t, "openssl"), "req", "-x509", "-nodes", "-newkey", "ec",
			"-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/CN=redis.test", "-addext", "subjectAltName="+host,
			"-out", filepath.Join(dir, name+".crt"), "-keyout", filepath.Join(dir, name+".key")).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	files := tlsconfig.Files{CA: dir + "/server.crt", Cert: dir + "/server.crt", Key: dir + "/server.key"}
	address := require.RedisTLS(t, files.Cert, files.Key, files.CA, "--tls-auth-clients", "yes")
	identity := fmt.Sprintf(" --cert %s --key %s ping", files.Cert, files.Key)
	for args, want := range map[string]int{
		"--tls --cacert " + files.CA + identity:               0, // although the certificate does not name 127.0.0.1
		"-u rediss://ADDRESS --cacert " + files.CA + identity: 0,
		"--tls --insecure" + identity:                         0,
		"--tls --cacert " + dir + "/other.crt" + identity:     1,
		"--tls" + identity:                                    1,
		"--tls --cacert " + files.CA + " ping":                1,
		"ping":                                                1,
	} {
		i := invocation{args: args}
		got, original := i.substitute(t, address, rediscli.Process{}), i.original(t, address)
		if got.code != want || original.code != want || got.stdout != original.stdout {
			t.Errorf("%s: got %+v, and %+v from the original, want exit code %d", args, got, original, want)
		}
	}
	// With the node's own files, the certificate must name the address, as for the other commands of katakv.
	if got := (invocation{args: "ping"}).substitute(t, address, rediscli.Process{NodeTLS: files}); got.code != 1 {
		t.Errorf("with a node's certificate for another host: got %+v", got)
	}
	files = tlsconfig.Files{CA: dir + "/other.crt", Cert: dir + "/other.crt", Key: dir + "/other.key"}
	address = require.RedisTLS(t, files.Cert, files.Key, files.CA, "--tls-auth-clients", "yes")
	if got := (invocation{args: "ping"}).substitute(t, address, rediscli.Process{NodeTLS: files}); got.stdout != "PONG\n" {
		t.Errorf("with the node's files: got %+v", got)
	}
}

func TestURLErrorsHidePasswords(t *testing.T) {
	address := serve(t, "+OK\r\n")
	for _, url := range []string{
		"http://:secret@ADDRESS", "redis://:secret@ADDRESS/x", "redis://:secret%@ADDRESS", "redis://:1/secret@ADDRESS",
	} {
		got := (invocation{args: "-u " + url + " ping"}).substitute(t, address, rediscli.Process{})
		if got.code != 1 || !strings.Contains(got.stderr, "-u") || strings.Contains(got.stderr, "secret") {
			t.Errorf("%s: got %+v", url, got)
		}
	}
}

func TestPromptAndUsage(t *testing.T) {
	address := serve(t, "+OK\r\n")
	terminal := rediscli.Process{StdinIsTerminal: true, StdoutIsTerminal: true}
	want := fmt.Sprintf("%s> OK\n%[1]s[2]> ", address)
	if got := (invocation{stdin: "select 2\n"}).substitute(t, address, terminal); got != (outcome{stdout: want}) {
		t.Errorf("got %+v, want %q", got, want)
	}
	if got := (invocation{args: "--pipe"}).substitute(t, address, terminal); got.code != 1 || !strings.Contains(got.stderr, "--help") {
		t.Errorf("an unknown option: got %+v", got)
	}
}

func TestInterruptEndsWaitForInput(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	stdin, keyboard := io.Pipe()
	defer keyboard.Close()
	p := rediscli.Process{Stdin: stdin, Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }}
	if code := rediscli.Run(ctx, p, invocation{}.words(require.FreeAddr(t))); code != 1 {
		t.Errorf("got exit code %d, want 1", code)
	}
}

func TestNodeInTheContainer(t *testing.T) {
	_, port, _ := net.SplitHostPort(require.Redis(t, "--requirepass", "secret"))
	for args, want := range map[string]string{
		"ping":                 "PONG",
		"-a wrong ping":        "NOAUTH",
		"-p " + port + " ping": "NOAUTH", // the password goes to no server that the user has named
	} {
		var out strings.Builder
		rediscli.Run(t.Context(), rediscli.Process{
			Stdout: &out, Stderr: io.Discard, Getenv: func(string) string { return "" },
			FindNode: func() (string, string) { return port, "secret" },
		}, strings.Fields(args))
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("%s: got %q, want %s", args, out.String(), want)
		}
	}
}
