package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// text compares BM25 queries. Neither side stems or drops stop words, so both rank the same documents.
func (r *searchRun) text(ctx context.Context) error {
	entries, err := readDictionary(r.scaled(100_000))
	if err != nil {
		return err
	}
	lite, err := r.startSQLite(entries)
	if err != nil {
		return err
	}
	fields := func(i int) []any { return []any{"body", strings.Join(entries[i], " ")} }
	nodes, err := r.startNodes(ctx, 1, func(node *searchNode) error {
		return node.index(ctx, "body TEXT NOSTEM", len(entries), fields)
	})
	if err != nil {
		return err
	}
	queries := textQueries(entries)
	for _, kind := range []struct {
		title           string
		from, to        int
		sqlite, ourJoin string
	}{
		{"a headword", 0, 1, "", ""},
		{"a word of the text", 1, 2, "", ""},
		{"both of two words", 1, 3, " AND ", " "},
		{"any of three words", 1, 4, " OR ", "|"},
	} {
		words := func(i int) []string { return queries[i%len(queries)][kind.from:kind.to] }
		theirs := func(i int) (string, error) {
			return lite.ask(fmt.Sprintf(
				"SELECT group_concat(rowid) FROM (SELECT rowid FROM t('%s') ORDER BY bm25(t) LIMIT %d);",
				strings.Join(words(i), kind.sqlite), searchTop))
		}
		counts := make([]int, len(queries))
		for i := range queries {
			line, err := theirs(i)
			if err != nil {
				return err
			}
			counts[i] = strings.Count(line, ",") + 1
		}
		request := func(_, i int) error { _, err := theirs(i); return err }
		all := []contender{{name: "SQLite FTS5", server: &lite.system, request: request}}
		for _, node := range nodes {
			all = append(all, node.contender("KataKV", func(_, i int) error {
				ids, err := node.search(ctx, 0, strings.Join(words(i), kind.ourJoin), "VERBATIM", "SCORER", "BM25STD")
				if want := counts[i%len(queries)]; err == nil && len(ids) != want {
					return fmt.Errorf("%v: got %d results, but %d from SQLite", words(i), len(ids), want)
				}
				return err
			}))
		}
		title := fmt.Sprintf("top 10 of %d by BM25, %s", len(entries), kind.title)
		if err := r.throughput(ctx, title, 1, "queries/s", 1, all...); err != nil {
			return err
		}
	}
	return nil
}

// textQueries returns the headword and three other words of random entries. It skips words of under five letters, which
// include the usual stop words.
func textQueries(entries [][]string) (queries [][]string) {
	random := rand.New(rand.NewPCG(1, 1))
	for len(queries) < 300 {
		entry := entries[random.IntN(len(entries))]
		words := slices.DeleteFunc(slices.Clone(entry), func(word string) bool { return len(word) < 5 })
		if len(words) < 4 || words[0] != entry[0] {
			continue
		}
		random.Shuffle(len(words)-1, func(i, j int) { words[i+1], words[j+1] = words[j+1], words[i+1] })
		queries = append(queries, words[:4])
	}
	return queries
}

// sqlite is the sqlite3 shell. A query costs a round trip through pipes, as KataKV's does through a socket.
type sqlite struct {
	system
	in  io.Writer
	out *bufio.Reader
}

func (r *searchRun) startSQLite(entries [][]string) (*sqlite, error) {
	dir, err := r.newDir()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("sqlite3", "-batch", "-bail", filepath.Join(dir, "text.db"))
	cmd.Stderr = r.Progress
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return nil, err
	}
	shell, err := start(cmd)
	if err != nil {
		return nil, err
	}
	r.atEnd(shell.stop)
	script := []byte("PRAGMA cache_size = -1000000; CREATE VIRTUAL TABLE t USING fts5(body); BEGIN;\n")
	for i, words := range entries {
		script = fmt.Appendf(script, "INSERT INTO t (rowid, body) VALUES (%d, '%s');\n", i, strings.Join(words, " "))
	}
	s := &sqlite{system{pids: []int{shell.pid()}}, in, bufio.NewReader(out)}
	_, err = s.ask(string(script) + "COMMIT; INSERT INTO t (t) VALUES ('optimize'); PRAGMA locking_mode = EXCLUSIVE;")
	return s, err
}

// ask runs SQL that prints one line.
func (s *sqlite) ask(sql string) (string, error) {
	if _, err := io.WriteString(s.in, sql+"\n"); err != nil {
		return "", fmt.Errorf("write to sqlite3: %w", err)
	}
	return s.out.ReadString('\n')
}
