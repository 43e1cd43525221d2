package searchload

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// query is a text in the query language, with its meaning.
type query struct {
	text    string
	matches func(simcheck.Document) bool
}

var all = query{"*", func(simcheck.Document) bool { return true }}

func tagged(tag string) query {
	return query{"@tag:{" + tag + "}", func(d simcheck.Document) bool { return d.Tag == tag }}
}

// rangeOf asks for recent versions, by a numeric field.
func (l *Load) rangeOf(c *workload.Client, field string) query {
	from := l.version - c.Rand.IntN(l.Keys)
	return query{fmt.Sprintf("@%s:[%d +inf]", field, from), func(d simcheck.Document) bool { return d.Version >= from }}
}

func (l *Load) drawQuery(c *workload.Client) query {
	tag, text := tagged(pick(c, tags...)), textOf(c.Rand.IntN(len(terms)))
	phrase := query{`@text:"` + text + `"`, func(d simcheck.Document) bool { return textOf(d.Version) == text }}
	either := func(d simcheck.Document) bool { return tag.matches(d) || phrase.matches(d) }
	last := max(l.version-c.Rand.IntN(l.Keys), 0)
	older := func(d simcheck.Document) bool { return d.Version <= last }
	return pick(c, all, all, tag, phrase, l.rangeOf(c, "version"),
		query{"-" + tag.text, func(d simcheck.Document) bool { return !tag.matches(d) }},
		query{"(" + tag.text + ")|(" + phrase.text + ")", either},
		query{fmt.Sprintf("@vector:[VECTOR_RANGE %d $origin]", last*(last+1)), older}, // L2 distances are squared
	)
}

// form is a way to ask for the matches of a query.
type form struct {
	command, options string
	limit            int
}

const (
	returned = "RETURN 3 version tag text"
	// unlimited is more than the number of keys.
	unlimited = 100_000
)

var (
	everything = form{"ft.search", returned, unlimited}
	forms      = []form{
		everything,
		{"ft.search", "", unlimited},
		{"ft.search", "", 0},
		{"ft.search", returned + " SORTBY version DESC", 8},
		{"ft.aggregate", "LOAD 4 @__key @version @tag @text", unlimited},
	}
)

// Search sends a random search.
func (l *Load) Search(c *workload.Client, done func()) {
	l.search(c, pick(c, indexes...), l.drawQuery(c), pick(c, forms...), func(bool) { done() })
}

func (l *Load) search(c *workload.Client, ix index, q query, f form, done func(ok bool)) {
	const noIndex = "no such index"
	command := append(workload.Command{f.command, ix.name, q.text}, words("%s LIMIT 0 %d", f.options, f.limit)...)
	s := simcheck.Search{
		Command: strings.Join(command, " "), Limit: f.limit,
		Matches: func(d simcheck.Document) bool { return d.JSON == ix.json && q.matches(d) },
	}
	command = append(command, "DIALECT", "2", "PARAMS", "2", "origin", vectorOf(0))
	send(c, workload.NoRetry(command), func(r workload.Result, ok bool) {
		if strings.Contains(r.Reply.Error, noIndex) {
			ix.create(c, func() { done(false) })
			return
		}
		if ok {
			var err error
			if s.Total, s.Hits, err = f.parse(r.Reply.Array, ix); err != nil {
				c.Fail(fmt.Errorf("%s: %w", s.Command, err))
			}
			s.Call, s.Return = r.Call, r.Return
			l.History.Searches = append(l.History.Searches, s)
			l.Searched++
		}
		done(ok)
	}, noIndex, "timeout limit", "near added") // a dropped index loses its added fields
}

func (f form) parse(reply []check.Reply, ix index) (total int, hits []simcheck.Hit, err error) {
	width := 2 // a key and its fields
	if f.command == "ft.aggregate" {
		width = 1
	}
	if len(reply) == 0 || (len(reply)-1)%width != 0 {
		return 0, nil, fmt.Errorf("malformed reply %v", reply)
	}
	for row := range slices.Chunk(reply[1:], width) {
		hit, err := parseHit(row[0].Bulk, row[width-1].Array, ix.json)
		if err != nil {
			return 0, nil, err
		}
		hits = append(hits, hit)
	}
	if width == 1 { // the first element is no total
		return len(hits), hits, nil
	}
	return int(reply[0].Int), hits, nil
}

// parseHit reads the names and values of a document's fields.
func parseHit(key string, pairs []check.Reply, isJSON bool) (hit simcheck.Hit, err error) {
	var root struct {
		Fields struct {
			Version   int
			Tag, Text string
		}
	}
	got := &root.Fields
	for i := 0; i+1 < len(pairs) && err == nil; i += 2 {
		switch value := pairs[i+1].Bulk; pairs[i].Bulk {
		case "__key":
			key = value
		case "$":
			err = json.Unmarshal([]byte(value), &root)
		case "version":
			got.Version, err = strconv.Atoi(value)
		case "tag":
			got.Tag = value
		case "text":
			got.Text = value
		}
	}
	if err != nil || got.Version <= 0 || got.Text != textOf(got.Version) {
		return hit, fmt.Errorf("%s has content that was never written: %v", key, pairs)
	}
	return simcheck.Hit{Key: key, Document: simcheck.Document{Version: got.Version, JSON: isJSON, Tag: got.Tag}}, nil
}

// Read reads a key without an index, often one that is about to expire. Searches must agree with it.
func (l *Load) Read(c *workload.Client, done func()) {
	key := l.expiring
	if key == "" || c.Rand.IntN(2) == 0 {
		key = l.drawKey(c, pick(c, hashKeys, jsonKeys, mixedKeys))
	}
	l.read(c, key, false, func(bool) { done() })
}

// read reads a key as a hash, and then as JSON if it has another type.
func (l *Load) read(c *workload.Client, key string, isJSON bool, done func(ok bool)) {
	command := words("hgetall %s", key)
	if isJSON {
		command = words("json.mget %s .", key) // nil for another type
	}
	send(c, workload.NoRetry(command), func(r workload.Result, ok bool) {
		if r.Reply.Kind == check.ReplyError && !isJSON {
			l.read(c, key, true, done)
			return
		}
		s := simcheck.Search{
			Command: strings.Join(command, " "), Call: r.Call, Return: r.Return, Key: key, Limit: 1,
			Matches: func(d simcheck.Document) bool { return d.JSON == isJSON },
		}
		if pairs := r.Reply.Array; len(pairs) > 0 && pairs[0].Kind != check.Nil {
			if isJSON {
				pairs = []check.Reply{{Bulk: "$"}, pairs[0]}
			}
			hit, err := parseHit(key, pairs, isJSON)
			if s.Total, s.Hits = 1, []simcheck.Hit{hit}; err != nil {
				c.Fail(err)
			}
		}
		if ok {
			l.History.Searches = append(l.History.Searches, s)
		}
		done(ok)
	}, "wrong kind of value")
}
