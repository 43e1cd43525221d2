package documents

import (
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// session is a connection whose commands and replies are lines of text.
type session struct {
	t    *testing.T
	conn *client.Conn
}

func connect(t *testing.T, addr string) session { return session{t, harness.Dial(t, addr)} }

// pipeline sends the commands together, and returns their replies, which may be errors.
func (s session) pipeline(commands ...[]any) []client.Value {
	s.t.Helper()
	for _, args := range commands {
		if err := s.conn.Send(args...); err != nil {
			s.t.Fatal(err)
		}
	}
	if err := s.conn.Flush(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	replies := make([]client.Value, len(commands))
	for i := range replies {
		var err error
		if replies[i], err = s.conn.Receive(s.t.Context()); s.conn.Err() != nil {
			s.t.Fatalf("%.100s: %v", commands[i], err)
		} else if err != nil {
			replies[i] = client.Value{Kind: client.KindError, Bytes: []byte(err.Error())}
		}
	}
	return replies
}

// run executes lines of the form "command => reply", with the reply as [show] writes it. The default reply is OK, and
// one that ends with "..." is a prefix. Lines that begin with # are comments.
func (s session) run(script string) {
	s.t.Helper()
	for line := range strings.Lines(script) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		command, want, found := strings.Cut(line, " => ")
		if !found {
			want = "OK"
		}
		got := show(s.pipeline(words(command))[0])
		if prefix, cut := strings.CutSuffix(want, "..."); got != want && (!cut || !strings.HasPrefix(got, prefix)) {
			s.t.Errorf("%.200s\n got %.500s\nwant %.500s", command, got, want)
		}
	}
}

// words splits a command at spaces, except between single quotes.
func words(command string) (args []any) {
	for i, piece := range strings.Split(command, "'") {
		if i%2 == 1 {
			args = append(args, piece)
			continue
		}
		for word := range strings.FieldsSeq(piece) {
			args = append(args, word)
		}
	}
	return args
}

// show writes a reply in one line: (an array), 'a bulk string', -an error, ~a double, nil, or a bare integer or status.
func show(v client.Value) string {
	switch v.Kind {
	case client.KindNull:
		return null
	case client.KindBulk:
		return bulk(v.Text())
	case client.KindError:
		return "-" + v.Text()
	case client.KindDouble:
		return "~" + v.Text()
	case client.KindArray:
		return list(mapped(v.Elems, show)...)
	}
	return v.Text()
}

const null = "nil"

func bulk(text string) string       { return "'" + text + "'" }
func list(replies ...string) string { return "(" + strings.Join(replies, " ") + ")" }

func mapped[From, To any](from []From, f func(From) To) []To {
	to := make([]To, len(from))
	for i := range from {
		to[i] = f(from[i])
	}
	return to
}
