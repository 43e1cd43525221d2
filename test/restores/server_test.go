package restores

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell runs an operator's command in a directory. The arguments are $1 and so on.
func shell(t *testing.T, dir, script string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func exists(elements ...string) bool {
	_, err := os.Stat(filepath.Join(elements...))
	return err == nil
}

// dataSet is the contents of a server: the elements of one list, between spaces. A command that is replayed twice
// changes it.
type dataSet string

const listKey = "writes"

// config is how KataKV or Redis is started.
type config struct {
	dir, port, dbFilename string
	appendOnly, noSaves   bool
}

func newConfig(t *testing.T) config {
	return config{dir: t.TempDir(), port: require.FreePort(t), dbFilename: "dump.rdb"}
}

func (c config) args() []string {
	appendOnly, save := "no", "3600 1"
	if c.appendOnly {
		appendOnly = "yes"
	}
	if c.noSaves {
		save = ""
	}
	return []string{
		"--bind", "127.0.0.1", "--port", c.port, "--dir", c.dir, "--dbfilename", c.dbFilename,
		"--appendonly", appendOnly, "--save", save, "--hz", "500",
	}
}

// server is a process of KataKV or Redis. conn is nil if it has refused to start.
type server struct {
	t       *testing.T
	addr    string
	conn    *client.Conn
	process *os.Process
	logPath string
	exited  chan struct{}
}

// tryKatakv starts KataKV with a value of KATAKV_ADOPT, and waits until it serves or has exited.
func tryKatakv(t *testing.T, c config, choice string, args ...string) *server {
	t.Helper()
	cmd := exec.Command(harness.Executable, append(append([]string{"redis-server"}, c.args()...), args...)...)
	cmd.Env = append(os.Environ(), "KATAKV_ADOPT="+choice, "KATAKV_MEMORY=128MiB")
	return launch(t, cmd, c.port)
}

func startKatakv(t *testing.T, c config, choice string, args ...string) *server {
	t.Helper()
	return tryKatakv(t, c, choice, args...).mustServe()
}

func tryRedis(t *testing.T, c config) *server {
	t.Helper()
	return launch(t, exec.Command(require.Tool(t, "redis-server"), c.args()...), c.port)
}

func startRedis(t *testing.T, c config) *server {
	t.Helper()
	return tryRedis(t, c).mustServe()
}

func launch(t *testing.T, cmd *exec.Cmd, port string) *server {
	t.Helper()
	s := &server{t: t, addr: "127.0.0.1:" + port, logPath: filepath.Join(t.TempDir(), "log"), exited: make(chan struct{})}
	log, err := os.Create(s.logPath)
	must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	must(t, cmd.Start())
	s.process = cmd.Process
	go func() {
		_ = cmd.Wait() // the log says more
		close(s.exited)
	}()
	t.Cleanup(func() { s.stop(kill) })
	ready := false
	harness.Eventually(t, func() error {
		select {
		case <-s.exited:
			return nil
		default:
		}
		ready = strings.Contains(s.log(), "Ready to accept connections")
		if !ready {
			return errors.New("the server is not ready:\n" + s.log())
		}
		return nil
	})
	if ready {
		s.conn = harness.Dial(t, s.addr)
	}
	return s
}

func (s *server) mustServe() *server {
	s.t.Helper()
	if s.conn == nil {
		s.t.Fatalf("the server has exited:\n%s", s.log())
	}
	return s
}

func (s *server) log() string {
	text, _ := os.ReadFile(s.logPath)
	return string(text)
}

// find returns the first submatch of a pattern in the log, or "".
func (s *server) find(pattern string) string {
	match := regexp.MustCompile(pattern).FindStringSubmatch(s.log())
	if match == nil {
		return ""
	}
	return match[1]
}

// advice returns the choice that loads what Redis would, in the log of a server that has not.
func (s *server) advice() string {
	return s.find(`(?:toLoadThemInstead|toStartEmptyInstead)="KATAKV_ADOPT=(replace-[0-9a-f]+)`)
}

// adviceForRDB returns the choice that loads the RDB file beside an AOF.
func (s *server) adviceForRDB() string {
	return s.find(`toLoadItInstead="KATAKV_ADOPT=(replace-[0-9a-f]+)`)
}

// offered returns the choice that a refusal offers for a verb.
func (s *server) offered(verb string) string {
	s.t.Helper()
	choice := s.find("set KATAKV_ADOPT=(" + verb + "-[0-9a-f]+)")
	if s.conn != nil || choice == "" {
		s.t.Fatalf("the start did not ask, or offers no %s:\n%s", verb, s.log())
	}
	return choice
}

func (s *server) do(args ...any) client.Value {
	s.t.Helper()
	return harness.Do(s.t, s.conn, args...)
}

func (s *server) data() dataSet {
	s.t.Helper()
	var elements []string
	for _, element := range s.do("LRANGE", listKey, 0, -1).Elems {
		elements = append(elements, element.Text())
	}
	return dataSet(strings.Join(elements, " "))
}

func (s *server) want(want dataSet) *server {
	s.t.Helper()
	got := s.data()
	if got != want {
		s.t.Fatalf("got %q, want %q:\n%s", got, want, s.log())
	}
	return s
}

func (s *server) write(element string) *server {
	s.t.Helper()
	s.do("RPUSH", listKey, element)
	return s
}

// stopKind is a way to end a server.
type stopKind string

const (
	kill           stopKind = "kill -9"
	terminate      stopKind = "SIGTERM"
	shutdownSave   stopKind = "SAVE"
	shutdownNoSave stopKind = "NOSAVE"
)

// stop ends the server unless it has exited, and waits for that.
func (s *server) stop(how stopKind) {
	switch how {
	case kill:
		_ = s.process.Kill()
	case terminate:
		_ = s.process.Signal(syscall.SIGTERM)
	case shutdownSave, shutdownNoSave:
		_, err := s.conn.Do(s.t.Context(), "SHUTDOWN", string(how))
		if errors.As(err, new(*client.ReplyError)) {
			s.t.Fatalf("SHUTDOWN: %v", err)
		}
	}
	<-s.exited
	if s.conn != nil {
		_ = s.conn.Close()
	}
}
