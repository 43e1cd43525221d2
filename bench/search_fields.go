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
		fields := func(i int) []any { return []any{"owner", fmt.Sprint("user", i%tags)} }
		_, err := r.startNodes(ctx, 1, func(node *searchNode) error {
			all = append(all, node.contender(fmt.Sprint(tags*searchTop, " documents"), func(_, i int) error {
				return fullPage(node.search(ctx, 0, fmt.Sprintf("@owner:{user%d}", scatter(i, tags))))
			}))
			return node.index(ctx, "owner TAG", tags*searchTop, fields)
		})
		if err != nil {
			return err
		}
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
	var all []contender
	var depth int
	for _, name := range []string{"no index", "indexed"} {
		_, err := r.startNodes(ctx, clients, func(node *searchNode) error {
			all = append(all, node.contender(name, func(worker, n int) error {
				return node.pipeline(ctx, worker, depth, func(j int) []any { return hset(n*depth + j) })
			}))
			if name == "no index" {
				return nil
			}
			all[len(all)-1].indexed = node
			return node.index(ctx, "owner TAG price NUMERIC title TEXT", 0, nil)
		})
		if err != nil {
			return err
		}
	}
	for _, depth = range []int{1, 16} {
		title := fmt.Sprint("HSET of a TAG, a NUMERIC and six words, pipeline of ", depth)
		if err := r.throughput(ctx, title, clients, "ops/s", float64(depth), all...); err != nil {
			return err
		}
	}
	return nil
}
