package bench

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// tag runs a query that matches ten documents, on indexes of two sizes.
func (r *searchRun) tag(ctx context.Context) error {
	var all []contender
	for _, tags := range []int{r.scaled(3000), 10 * r.scaled(3000)} {
		node, err := r.startNode(ctx, r.Binary, 1)
		if err != nil {
			return err
		}
		fields := func(i int) []any { return []any{"owner", fmt.Sprint("user", i%tags)} }
		if err := node.index(ctx, "owner TAG", tags*searchTop, fields); err != nil {
			return err
		}
		all = append(all, contender{
			name: fmt.Sprint(tags*searchTop, " documents"), server: node.system,
			request: func(_, i int) error {
				return fullPage(node.search(ctx, 0, fmt.Sprintf("@owner:{user%d}", scatter(i, tags))))
			},
		})
	}
	return r.throughput(ctx, "TAG query with 10 matches", 1, "queries/s", 1, all...)
}

// scatter maps consecutive numbers to distant ones below n.
func scatter(i, n int) int { return int(uint64(i) * 2654435761 % uint64(n)) }

// writes compares HSET on nodes with and without an index. Each write changes all three fields of its key.
func (r *searchRun) writes(ctx context.Context) error {
	const clients = 50
	entries, err := readDictionary(10_000)
	if err != nil {
		return err
	}
	var titles []string
	for _, words := range entries {
		if len(words) >= 6 {
			titles = append(titles, strings.Join(words[len(words)-6:], " "))
		}
	}
	hset := func(i int) []any {
		return []any{
			"HSET", scatter(i, r.scaled(100_000)),
			"owner", "user" + strconv.Itoa(i%997), "price", i, "title", titles[i%len(titles)],
		}
	}
	all, binaries := []contender{{name: "no index"}, {name: "indexed"}}, []string{r.Binary, r.Binary, r.Baseline}
	if r.Baseline != "" {
		all = append(all, contender{name: "baseline binary, no index"})
	}
	var depth int
	for i := range all {
		node, err := r.startNode(ctx, binaries[i], clients)
		if err != nil {
			return err
		}
		all[i].server = node.system
		all[i].request = func(worker, n int) error {
			return node.pipeline(ctx, worker, depth, func(j int) []any { return hset(n*depth + j) })
		}
		if i == 1 {
			all[i].indexed = node
		}
	}
	if err := all[1].indexed.index(ctx, "owner TAG price NUMERIC title TEXT", 0, nil); err != nil {
		return err
	}
	for _, depth = range []int{1, 16} {
		title := fmt.Sprint("HSET of a TAG, a NUMERIC and six words, pipeline of ", depth)
		if err := r.throughput(ctx, title, clients, "ops/s", float64(depth), all...); err != nil {
			return err
		}
	}
	return nil
}
