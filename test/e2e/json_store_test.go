package e2e

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// pagedDocument has about 600 KB.
var pagedDocument = `{"n":0,"list":[` + strings.Repeat(`{"a":"text"},`, 45_000) + `1]}`

// wantDocumentReplies sends lines of the form "command => part of the reply". In a command, ~ is a space and PAGED is pagedDocument.
func wantDocumentReplies(t *testing.T, conn *client.Conn, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		words, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		var args []any
		for word := range strings.FieldsSeq(words) {
			args = append(args, strings.NewReplacer("~", " ", "PAGED", pagedDocument).Replace(word))
		}
		reply, err := conn.Do(t.Context(), args...)
		got := plainText(reply)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Fatalf("%s: got %.200s, want %s", words, got, want)
		}
	}
}

// TestDocumentsOfOtherNodes has one replica per shard, so that cross-shard commands must fetch the pages.
func TestDocumentsOfOtherNodes(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 6, Replicas: 1})
	for _, n := range c.Nodes {
		wantDocumentReplies(t, harness.Dial(t, n.Plain), `
			FLUSHALL => OK
			MODULE LIST => ReJSON
			INFO modules => module:name=ReJSON,ver=80800
			COMMAND LIST FILTERBY MODULE ReJSON => json.set
			COMMAND GETKEYS JSON.MGET a b $ => [a b]
			JSON.DEBUG HELP => memory key [path]
			JSON.MSET a $ PAGED b $ {"n":0} => OK
			EXPIREAT a 4000000000 => 1
			JSON.SET a $ PAGED => OK
			COPY a c => 1
			RENAME a d => OK
			JSON.MSET d $.n 1 b $.n 1 a $.n 1 => at the root
			JSON.MSET d $.list[30000].a 7 b $ PAGED => OK
			JSON.MGET a b c d $.list[30000].a => ["text"] ["text"] [7]]
			EXPIRETIME d => 4000000000
			SCAN 0 TYPE ReJSON-RL MATCH d COUNT 100000 => [d]
			MEMORY USAGE d => 585
			EVAL redis.call('JSON.SET','a','$',redis.call('JSON.GET','d'))~return~redis.call('JSON.DEL','c','$..a') 0 => 45000
			EVAL return~redis.call('DUMP','a')==redis.call('DUMP','d') 0 => 1
			EVAL redis.call('JSON.CLEAR','a','list')~redis.call('JSON.SET','b','$','{') 0 => EOF
			MULTI => OK
			JSON.NUMINCRBY a $.n 2 => QUEUED
			JSON.DEL b list => QUEUED
			JSON.SET b $.copy PAGED => QUEUED
			JSON.MGET a b c d $..n => QUEUED
			EXEC => [[2] 1 OK [[2] [0,0] [0] [0]]]
			WATCH a b => OK
			JSON.ARRAPPEND a list 1 => 45002
			MULTI => OK
			JSON.MSET a $ 1 b $ 1 => QUEUED
			EXEC
			JSON.TYPE a => object`)
	}
}
