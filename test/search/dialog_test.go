package search

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// dialog is a RESP2 connection, until it sends HELLO 3.
type dialog struct {
	t    *testing.T
	conn *client.Conn
}

func openDialog(t *testing.T, addr string) dialog {
	d := dialog{t, harness.Dial(t, addr)}
	d.do("HELLO 2")
	return d
}

var dialogWord = regexp.MustCompile(`'([^']*)'|(\S+)`)

// dialogArgs splits a command at spaces, except between single quotes.
func dialogArgs(command string) (args []any) {
	for _, m := range dialogWord.FindAllStringSubmatch(command, -1) {
		args = append(args, m[1]+m[2])
	}
	return args
}

func (d dialog) do(format string, values ...any) client.Value {
	d.t.Helper()
	return harness.Do(d.t, d.conn, dialogArgs(fmt.Sprintf(format, values...))...)
}

// run sends lines of the form "command => reply" as one pipeline. The default reply is OK, and "..." matches any text.
func (d dialog) run(format string, values ...any) {
	d.t.Helper()
	lines := strings.Split(strings.TrimSpace(fmt.Sprintf(format, values...)), "\n")
	for _, line := range lines {
		command, _, _ := strings.Cut(line, " => ")
		if err := d.conn.Send(dialogArgs(command)...); err != nil {
			d.t.Fatal(err)
		}
	}
	if err := d.conn.Flush(d.t.Context()); err != nil {
		d.t.Fatal(err)
	}
	for _, line := range lines {
		reply, err := d.conn.Receive(d.t.Context())
		got := replyLine(reply)
		if err != nil {
			got = "-" + err.Error()
		}
		command, want, _ := strings.Cut(line, " => ")
		pattern := strings.ReplaceAll(regexp.QuoteMeta(cmp.Or(want, "OK")), `\.\.\.`, ".*")
		if got != want && !regexp.MustCompile("(?s)^"+pattern+"$").MatchString(got) {
			d.t.Errorf("%.200s\n got %.2000s\nwant %s", strings.TrimSpace(command), got, want)
		}
	}
}

// replyLine shows (an array), {a map}, <a set>, ~a double, -an error or nil.
func replyLine(v client.Value) string {
	var elements []string
	for _, e := range v.Elems {
		elements = append(elements, replyLine(e))
	}
	format := map[client.Kind]string{
		client.KindArray: "(%s)", client.KindMap: "{%s}", client.KindSet: "<%s>", client.KindDouble: "~%s",
		client.KindError: "-%s", client.KindNull: "nil%s",
	}[v.Kind]
	return fmt.Sprintf(cmp.Or(format, "%s"), v.Text()+strings.Join(elements, " "))
}

// addItems creates the index items, of the hashes item:0 and so on. Their field n has the number.
func (d dialog) addItems(count int, padding string) {
	d.t.Helper()
	d.run("FT.CREATE items PREFIX 1 item: SCHEMA n NUMERIC")
	for from := 0; from < count; from += 500 {
		to := min(from+500, count)
		for i := from; i < to; i++ {
			_ = d.conn.Send("HSET", fmt.Sprint("item:", i), "n", i, "padding", padding) // Receive reports errors
		}
		_ = d.conn.Flush(d.t.Context())
		for range to - from {
			if _, err := d.conn.Receive(d.t.Context()); err != nil {
				d.t.Fatal(err)
			}
		}
	}
}
