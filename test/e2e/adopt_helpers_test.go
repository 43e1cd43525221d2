package e2e

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// startServer starts a real Redis or Valkey.
type startServer func(t testing.TB, args ...string) (addr string)

var realServers = map[string]startServer{
	"redis-7.0": require.Redis, "redis-8.8": require.LatestRedis, "valkey-9": require.Valkey,
}

// adopter is a process of `katakv redis-server`.
type adopter struct {
	addr, logPath string
	cmd           *exec.Cmd
	exited        chan struct{}
}

// launchAdopter starts the process in Redis's directory. Words such as KATAKV_CORES=2 are variables, and all others
// are arguments.
func launchAdopter(t *testing.T, dir string, words ...string) *adopter {
	t.Helper()
	port := require.FreePort(t)
	if at := slices.Index(words, "--port"); at >= 0 {
		port = words[at+1]
	}
	args := []string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", dir}
	return launchServer(t, "127.0.0.1:"+port, append(args, words...))
}

// launchServer starts a node whose plain port is at addr.
func launchServer(t *testing.T, addr string, words []string) *adopter {
	t.Helper()
	a := &adopter{addr: addr, logPath: filepath.Join(t.TempDir(), "log"), exited: make(chan struct{})}
	a.cmd = exec.Command(require.Binary(t))
	a.cmd.Env = os.Environ()
	for _, word := range words {
		if strings.HasPrefix(word, "KATAKV_") {
			a.cmd.Env = append(a.cmd.Env, word)
		} else {
			a.cmd.Args = append(a.cmd.Args, word)
		}
	}
	log, err := os.Create(a.logPath)
	check(t, err)
	defer log.Close()
	a.cmd.Stdout, a.cmd.Stderr = log, log
	check(t, a.cmd.Start())
	go func() {
		_ = a.cmd.Wait()
		close(a.exited)
	}()
	t.Cleanup(func() { a.stop(os.Kill) })
	return a
}

// adopt is launchAdopter that waits until the node serves.
func adopt(t *testing.T, dir string, words ...string) *adopter {
	t.Helper()
	a := launchAdopter(t, dir, words...)
	if !a.awaitServing(t) {
		t.Fatalf("the node has exited:\n%s", a.log())
	}
	return a
}

// refusal is launchAdopter for a start that must fail. It returns the log, which must contain all wanted texts.
func refusal(t *testing.T, dir string, words []string, wanted ...string) string {
	t.Helper()
	a := launchAdopter(t, dir, words...)
	if a.awaitServing(t) || a.cmd.ProcessState.ExitCode() <= 0 {
		t.Fatalf("the start did not fail:\n%s", a.log())
	}
	a.wantLog(t, wanted...)
	return a.log()
}

// adoptPatience covers ten million keys on a busy machine.
const adoptPatience = 20 * time.Minute

// awaitServing returns false if the process exits instead.
func (a *adopter) awaitServing(t *testing.T) (serves bool) {
	t.Helper()
	require.Eventually(t, adoptPatience, func() error {
		select {
		case <-a.exited:
			return nil
		default:
			err := answersPing(t, a.addr)
			serves = err == nil
			return err
		}
	})
	return serves
}

func answersPing(t *testing.T, addr string) error {
	conn, err := client.Dial(t.Context(), addr, client.Options{})
	if err == nil {
		defer conn.Close()
		_, err = conn.Do(t.Context(), "PING")
	}
	return err
}

func (a *adopter) stop(signal os.Signal) {
	_ = a.cmd.Process.Signal(signal) // it may have exited
	<-a.exited
}

func (a *adopter) log() string {
	text, _ := os.ReadFile(a.logPath)
	return string(text)
}

// wantLog waits for the texts, because a running node writes its log in the background.
func (a *adopter) wantLog(t *testing.T, wanted ...string) {
	t.Helper()
	harness.Eventually(t, func() error {
		for _, text := range wanted {
			if !strings.Contains(a.log(), text) {
				return fmt.Errorf("the log lacks %q:\n%s", text, a.log())
			}
		}
		return nil
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loadedBy starts a real server on a copy of Redis's files, and waits until it has loaded them.
func loadedBy(t *testing.T, start startServer, dir string, args ...string) (addr string) {
	t.Helper()
	own := t.TempDir()
	for name := range redisFiles(t, dir) {
		data, err := os.ReadFile(filepath.Join(dir, name))
		check(t, err)
		writeFiles(t, own, map[string]string{name: string(data)})
	}
	harness.AcceptOutdatedFiles(t, own)
	return startIn(t, start, own, args...)
}

func startIn(t *testing.T, start startServer, dir string, args ...string) (addr string) {
	t.Helper()
	addr = start(t, append([]string{"--dir", dir}, args...)...)
	require.Eventually(t, adoptPatience, func() error { return answersPing(t, addr) })
	return addr
}

// shutDown stops a real server. how is SAVE or NOSAVE.
func shutDown(t *testing.T, addr, how string) {
	t.Helper()
	conn := harness.DialWith(t, addr, client.Options{Timeout: adoptPatience})
	if _, err := conn.Do(t.Context(), "SHUTDOWN", how); errors.As(err, new(*client.ReplyError)) {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return nil //nolint:nilerr // it has exited
		}
		return errors.Join(errors.New("the server still listens"), conn.Close())
	})
}

func awaitRewrite(t *testing.T, conn *client.Conn) {
	t.Helper()
	require.Eventually(t, adoptPatience, func() error {
		info := harness.Do(t, conn, "INFO", "persistence").Text()
		if !strings.Contains(info, "aof_rewrite_in_progress:0") || !strings.Contains(info, "aof_rewrite_scheduled:0") {
			return errors.New("the AOF rewrite is still running")
		}
		return nil
	})
}

// redisFiles describes all files in a directory except KataKV's, by their relative paths.
func redisFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if name == "katakv" {
			return fs.SkipDir
		} else if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if strings.HasSuffix(name, ".manifest") { // KataKV adds its guard, and may create the file for that
			listed := regexp.MustCompile(`(?m)^.*KataKV.*\n`).ReplaceAll(data, nil)
			if len(listed) > 0 || len(data) == 0 {
				files[name] = string(listed)
			}
			return err
		}
		info, _ := entry.Info()
		files[name] = fmt.Sprintf("%x %v %v", sha256.Sum256(data), info.Mode(), info.ModTime())
		return err
	}))
	return files
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(content), 0o600))
	}
}

// aofOf encodes commands whose arguments are separated by single spaces. A tilde stands for a space.
func aofOf(commands ...string) string {
	var data []byte
	for _, line := range commands {
		args := strings.Split(line, " ")
		for i := 1; i < len(args); i++ {
			args[i] = strings.ReplaceAll(args[i], "~", " ")
		}
		data = resp.AppendCommandStrings(data, args...)
	}
	return string(data)
}

// rdbOf returns an RDB file with keys and string values in turn.
func rdbOf(t *testing.T, pairs ...string) string {
	t.Helper()
	var data bytes.Buffer
	w := rdb.NewWriter(&data)
	for pair := range slices.Chunk(pairs, 2) {
		check(t, w.Add(0, []byte(pair[0]), rdb.NewString([]byte(pair[1])).Payload(), 0))
	}
	check(t, w.Close())
	return data.String()
}

// wantSameData compares all databases and the function libraries of two servers.
func wantSameData(t *testing.T, addr, reference string) (keys int) {
	t.Helper()
	got, want := contentsOf(t, addr), contentsOf(t, reference)
	all := maps.Clone(got)
	maps.Copy(all, want)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if a, b := got[key], want[key]; a != b {
			at := 0
			for at < min(len(a), len(b)) && a[at] == b[at] {
				at++
			}
			at = max(at-200, 0)
			t.Errorf("%s, from byte %d:\n got %.600s\nwant %.600s", key, at, a[at:], b[at:])
		}
	}
	return len(want)
}

// contentsOf describes the value and the expiry of each key, and the function libraries.
func contentsOf(t *testing.T, addr string) map[string]string {
	t.Helper()
	conn, contents := harness.Dial(t, addr), map[string]string{}
	libraries, err := rdb.ParseFunctions(harness.Do(t, conn, "FUNCTION", "DUMP").Bytes, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, source := range libraries {
		contents["library "+strconv.Quote(source)] = "exists"
	}
	for database := range 16 {
		harness.Do(t, conn, "SELECT", database)
		for _, key := range harness.Do(t, conn, "KEYS", "*").Elems {
			if text := valueOf(t, conn, key.Bytes); text != "" {
				contents[fmt.Sprintf("key %q of database %d", key.Bytes, database)] = text
			}
		}
	}
	return contents
}

func valueOf(t *testing.T, conn *client.Conn, key []byte) string {
	t.Helper()
	payload := harness.Do(t, conn, "DUMP", key).Bytes
	if payload == nil || rdb.HoldsNothing(payload) {
		return ""
	}
	v, err := dump.Parse(payload)
	if err != nil {
		t.Fatalf("key %q: %v", key, err)
	}
	if v.Expire(time.Now().UnixMilli()) {
		return ""
	}
	text := fmt.Sprintf("%s until %d: ", dump.TypeName(&v), harness.Do(t, conn, "PEXPIRETIME", key).Int)
	switch {
	case v.Filter != nil:
		return text + strconv.Quote(string(dump.Encode(&v)))
	case v.Type == rdb.StreamType:
		return text + streamOf(v.Stream)
	case bytes.HasPrefix(v.Text, []byte("HYLL")) && len(v.Text) > 16: // without the cached estimate
		return text + strconv.Quote(string(v.Text[:8])+string(v.Text[16:]))
	case v.Type == rdb.String:
		return text + strconv.Quote(string(v.Text))
	case v.Type == rdb.List:
		return text + fmt.Sprintf("%q", v.Elements)
	}
	return text + strings.Join(sortedElements(&v), " ")
}

func sortedElements(v *rdb.Value) (all []string) {
	for i := 0; i < len(v.Elements); i++ {
		text := strconv.Quote(string(v.Elements[i]))
		switch v.Type {
		case rdb.SortedSet:
			i++
			score, _ := strconv.ParseFloat(string(v.Elements[i]), 64)
			text += fmt.Sprint("=", score+0) // adding zero turns -0 into 0
		case rdb.Hash:
			i++
			if text += "=" + strconv.Quote(string(v.Elements[i])); v.Times != nil && v.Times[i/2] != 0 {
				text += fmt.Sprint(" until ", v.Times[i/2])
			}
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return all
}

// streamOf describes a stream without the times of its consumers, for which an AOF's commands use the present.
func streamOf(s *rdb.Stream) string {
	text := fmt.Sprintf("last %v, deleted %v, added %d", s.LastID, s.MaxDeletedID, s.Added)
	slices.SortFunc(s.Groups, func(a, b rdb.Group) int { return bytes.Compare(a.Name, b.Name) })
	for _, g := range s.Groups {
		text += fmt.Sprintf("; group %q at %v, read %d, released %v", g.Name, g.LastID, g.Read, g.Released)
		slices.SortFunc(g.Consumers, func(a, b rdb.Consumer) int { return bytes.Compare(a.Name, b.Name) })
		for _, c := range g.Consumers {
			text += fmt.Sprintf(", consumer %q %v", c.Name, c.Pending)
		}
	}
	if s.Idempotency != nil && len(s.Idempotency.Producers) > 0 {
		slices.SortFunc(s.Idempotency.Producers, func(a, b rdb.Producer) int { return bytes.Compare(a.Name, b.Name) })
		text += fmt.Sprintf("; producers %v", s.Idempotency.Producers)
	}
	entries := []string{text}
	for _, e := range s.Entries {
		entries = append(entries, fmt.Sprintf("%v %q", e.ID, e.Fields))
	}
	return strings.Join(entries, "; ")
}
