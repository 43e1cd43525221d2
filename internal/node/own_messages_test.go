package node_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
)

// TestOwnMessagesFollowTheirReply has a RESP3 client publish to its own channel c. The expected output is that of
// Redis 8.8, without the lengths of strings. [m] stands for the message m.
func TestOwnMessagesFollowTheirReply(t *testing.T) {
	const (
		script      = "EVAL return(redis.call('publish','c','e')) 1 k"
		unsubscribe = ">3 unsubscribe c :0"
	)
	messages := strings.NewReplacer("[", ">3 message c ", "]", "")
	s := newServed(t, 1)
	for _, tt := range []struct{ pipeline, want string }{
		{"PUBLISH c m", ":1 [m]"},
		{"PING; PUBLISH c m; PING", "+PONG :1 [m] +PONG"},
		{"SET k v; PUBLISH c 1; GET k; PUBLISH c 2; GET k", "+OK :1 [1] v :1 [2] v"},
		{"PUBLISH other m; PUBLISH c m", ":0 :1 [m]"},
		{"MULTI; PUBLISH c m; EXEC", "+OK +QUEUED *1 :1 [m]"},
		{
			"MULTI; PUBLISH c 1; SET k v; PUBLISH c 2; EXEC; GET k",
			"+OK +QUEUED +QUEUED +QUEUED *3 :1 +OK :1 [1] [2] v",
		},
		{"PUBLISH c m; UNSUBSCRIBE c; PUBLISH c n", ":1 [m] " + unsubscribe + " :0"},
		{"MULTI; PUBLISH c m; UNSUBSCRIBE c; EXEC", "+OK +QUEUED +QUEUED *2 :1 " + unsubscribe + " [m]"},
		{"SUBSCRIBE d; PUBLISH d m; UNSUBSCRIBE d", ">3 subscribe d :2 :1 >3 message d m >3 unsubscribe d :1"},
		{"SSUBSCRIBE s; SPUBLISH s m; SUNSUBSCRIBE", ">3 ssubscribe s :1 :1 >3 smessage s m >3 sunsubscribe s :0"},
		{"PUBLISH c m; RESET", ":1 [m] +RESET"},
		{"PUBLISH c m; BLPOP none 0.001", ":1 [m] _"},
		{"CLIENT REPLY SKIP; PUBLISH c m; PING", "[m] +PONG"},
		{"CLIENT REPLY OFF; PUBLISH c m; CLIENT REPLY ON", "[m] +OK"},
		{script, ":1 [e]"},
		{"SET k v; " + script + "; GET k; " + script, "+OK :1 [e] v :1 [e]"},
		{script + "; UNSUBSCRIBE c", ":1 [e] " + unsubscribe},
		{"MULTI; " + script + "; PUBLISH c m; EXEC; PING", "+OK +QUEUED +QUEUED *2 :1 :1 [e] [m] +PONG"},
		{"WATCH k; MULTI; " + script + "; EXEC; PING", "+OK +OK +QUEUED *1 :1 [e] +PONG"},
		// CLIENT TRACKING holds messages until the end of a batch, and a shared sync until it ends.
		{"CLIENT TRACKING ON; SET k v; PUBLISH c m; UNSUBSCRIBE c", "+OK +OK :1 [m] " + unsubscribe},
		{"SET k v; TYPE k; PUBLISH c m; UNSUBSCRIBE c; SET k v", "+OK +string :1 [m] " + unsubscribe + " +OK"},
		{"SELECT 5; SET k v; DBSIZE; PUBLISH c m; UNSUBSCRIBE c; SET k v", "+OK +OK :1 :1 [m] " + unsubscribe + " +OK"},
	} {
		conn, err := net.Dial("tcp", s.address)
		s.must(err)
		output := bufio.NewScanner(conn)
		exchange := func(pipeline string) string {
			_, err := conn.Write(encodePipeline(pipeline + "; ECHO end"))
			s.must(err)
			return scanUntilEnd(output)
		}
		exchange("HELLO 3; SUBSCRIBE c")
		got := exchange(tt.pipeline)
		want := messages.Replace(tt.want)
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", tt.pipeline, got, want)
		}
		exchange("RESET") // unlike a close, it ends the subscriptions before the next client publishes
		s.must(conn.Close())
	}
}

// encodePipeline encodes commands that semicolons separate.
func encodePipeline(commands string) (encoded []byte) {
	for line := range strings.SplitSeq(commands, ";") {
		args := strings.Fields(line)
		encoded = fmt.Appendf(encoded, "*%d\r\n", len(args))
		for _, arg := range args {
			encoded = fmt.Appendf(encoded, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	return encoded
}

// scanUntilEnd joins the lines before the line "end", except for those with the length of a string.
func scanUntilEnd(output *bufio.Scanner) string {
	var lines []string
	for output.Scan() {
		line := output.Text()
		if line == "end" {
			break
		}
		if !strings.HasPrefix(line, "$") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, " ")
}
