package importer

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/rdb"
)

// pageElements and pageBytes are how much of a large collection is read from the target at a time.
const (
	pageElements = 2000
	pageBytes    = 1 << 20
)

// largeDifference is [difference] for a large collection. Reading all of it at once would hold up the target's other
// commands, so it is read in pages; meanwhile nobody writes it.
func (r *run) largeDifference(ctx context.Context, database int, key string, source value) (string, error) {
	if len(source.payload) == 0 || source.payload[0] == rdb.StringForm { // there is nothing to divide
		here, err := r.readTarget(ctx, database, key)
		return difference(source, here, r.tolerance(), clock.Wall()), err
	}
	v, refused := parseValue(source.payload)
	if refused != nil {
		return "cannot be read at the source: " + refused.Error(), nil
	}
	answers := r.config.Target.run(ctx, database, [][]any{{"TYPE", key}, {r.expiryCommand(), key}})
	if err := errors.Join(answers[0].err, answers[1].err); err != nil {
		return "", err
	}
	// With the source's payload only existence and expiry are compared.
	here := r.valueOf(client.Value{Bytes: source.payload}, answers[1].value)
	if text := difference(source, here, r.tolerance(), clock.Wall()); text != "" || here.payload == nil {
		return text, nil
	}
	text, err := r.differenceInPages(ctx, database, key, &v, answers[0].value.Text())
	if isPast(here.expires, clock.Wall()) { // it may have been gone before all was read
		return "", nil
	}
	return text, err
}

// differenceInPages compares a collection with the target's, for which TYPE has answered kind.
func (r *run) differenceInPages(
	ctx context.Context, database int, key string, v *rdb.Value, kind string,
) (string, error) {
	if kind != typeNames[v.Type] {
		return "is a " + typeNames[v.Type] + " at the source, and a " + kind + " at the target", nil
	}
	if v.Type == rdb.StreamType {
		return (&streamPages{run: r, database: database, key: key}).difference(ctx, v.Stream)
	}
	elements, err := r.readElements(ctx, database, key, v)
	if err != nil {
		return "", err
	}
	return differentElements(v.Type, elementsOf(v), elements, clock.Wall()), nil
}

// readTarget reads a whole value of the target.
func (r *run) readTarget(ctx context.Context, database int, key string) (value, error) {
	answers := r.config.Target.run(ctx, database, [][]any{{"DUMP", key}, {r.expiryCommand(), key}})
	return r.valueOf(answers[0].value, answers[1].value), errors.Join(answers[0].err, answers[1].err)
}

// readElements reads a collection of the target that has the type of v.
func (r *run) readElements(ctx context.Context, database int, key string, v *rdb.Value) ([]element, error) {
	ask := func(args ...any) (result, error) {
		answer := r.config.Target.run(ctx, database, [][]any{args})[0]
		return answer, answer.err
	}
	var elements []element
	if v.Type == rdb.List {
		for {
			n := pageOfElements(v.Elements[min(len(elements), len(v.Elements)):], func(e []byte) int { return len(e) })
			page, err := ask("LRANGE", key, len(elements), len(elements)+n-1)
			if err != nil || len(page.value.Elems) == 0 {
				return elements, err
			}
			for _, e := range page.value.Elems {
				elements = append(elements, element{name: e.Bytes})
			}
		}
	}
	scan := map[rdb.Type]string{rdb.Set: "SSCAN", rdb.Hash: "HSCAN", rdb.SortedSet: "ZSCAN"}[v.Type]
	for cursor := "0"; ; {
		answer, err := ask(scan, key, cursor, "COUNT", pageElements)
		page, err := parsePage(answer.value, err)
		if err != nil {
			return nil, err
		}
		some := pageOf(v.Type, page.keys)
		if v.Times != nil {
			if some, err = r.withExpiries(ctx, database, key, some); err != nil {
				return nil, err
			}
		}
		elements = append(elements, some...)
		if cursor = page.cursor; cursor == "0" {
			break
		}
	}
	sortElements(elements)
	return slices.CompactFunc(elements, func(a, b element) bool { return bytes.Equal(a.name, b.name) }), nil
}

// pageOfElements returns how many elements to read at a time, if the next ones are as large as at the source.
func pageOfElements[E any](next []E, size func(E) int) (n int) {
	for bytes := 0; n < min(len(next), pageElements) && bytes < pageBytes; n++ {
		bytes += size(next[n])
	}
	return max(n, 1)
}

// pageOf returns the elements in a page of a set, hash or sorted set.
func pageOf(t rdb.Type, words []string) []element {
	var elements []element
	if t == rdb.Set {
		for _, name := range words {
			elements = append(elements, element{name: []byte(name)})
		}
		return elements
	}
	for i := 0; i+1 < len(words); i += 2 {
		e := element{name: []byte(words[i])}
		if t == rdb.SortedSet {
			e.score, _ = strconv.ParseFloat(words[i+1], 64)
		} else {
			e.value = []byte(words[i+1])
		}
		elements = append(elements, e)
	}
	return elements
}

// withExpiries reads when fields of a hash expire. It leaves out those that have expired since they were read.
func (r *run) withExpiries(ctx context.Context, database int, key string, fields []element) ([]element, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	args := []any{"HPEXPIRETIME", key, "FIELDS", len(fields)}
	for _, f := range fields {
		args = append(args, f.name)
	}
	answer := r.config.Target.run(ctx, database, [][]any{args})[0]
	var left []element
	for i, at := range answer.value.Elems {
		if at.Int != absent {
			fields[i].expires = max(at.Int, 0)
			left = append(left, fields[i])
		}
	}
	return left, answer.err
}
