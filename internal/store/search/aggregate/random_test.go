package aggregate_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
)

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// randomSteps keeps the properties kind, n and name in scope, and cannot fail.
func randomSteps(random *rand.Rand) string {
	reduce := func(name string) string {
		reducer := pick(random, reducers...)[0]
		return " REDUCE " + pick(random, reducer, reducer, reducer, "RANDOM_SAMPLE 2 name 3") + " AS " + name
	}
	steps := pick(random, "", "LOAD *", "LOAD 3 __key n name")
	for range 1 + random.IntN(2) {
		section := []string{
			" FILTER exists(@n)&&abs(@n)>1",
			" APPLY case(exists(@n),sqrt(@n),'none') AS n",
			" APPLY case(exists(@kind),split(to_str(@kind)),NULL) AS kind",
			" SORTBY " + pick(random, "1 @n", "2 @kind DESC MAX 25", "3 @name @n DESC"),
			fmt.Sprint(" LIMIT ", random.IntN(3), random.IntN(40)),
		}
		for _, i := range random.Perm(len(section))[:random.IntN(4)] {
			steps += section[i]
		}
		if random.IntN(4) == 0 {
			break
		}
		steps += pick(random, " GROUPBY 2 @kind @name", " GROUPBY 1 @kind"+reduce("name")) + reduce("n")
	}
	return steps
}

func TestShardedEqualsUnsharded(t *testing.T) {
	ix := newIndex(t, hashSchema)
	for seed := range uint64(1500) {
		random := rand.New(rand.NewPCG(seed, 0))
		contents := make([]string, random.IntN(60))
		for i := range contents {
			contents[i] = pick(random, "", "kind a", "kind b", "kind a,c") +
				pick(random, "", " name X", " name x", " name 1") +
				pick(random, "", " n 0", " n -0", " n 1e300", " n -1e300", " n 2",
					fmt.Sprint(" n ", random.NormFloat64()))
		}
		list, steps, o := documents(contents...), randomSteps(random), aggregate.Options{Distances: []string{"d"}}
		o.Nearest = pick(random, nil, nil, nil, &aggregate.Nearest{K: 20})
		shards, keyed := make([][]aggregate.Document, 1+random.IntN(12)), withSortKeys(t, ix, list)
		for _, i := range random.Perm(len(list)) {
			list[i].Distances[0] = float64(random.IntN(5))
			shard := random.IntN(len(shards))
			shards[shard] = append(shards[shard], keyed[i])
		}
		want, errWhole := execute(ix, o, steps, list)
		if got, err := execute(ix, o, steps, shards...); got != want || err != nil || errWhole != nil {
			t.Fatalf("seed %d: %s\n got %s, %v\nwant %s, %v", seed, steps, got, err, want, errWhole)
		}
	}
}

func TestMutatedSteps(t *testing.T) {
	ix, random := newIndex(t, hashSchema), rand.New(rand.NewPCG(1, 2))
	for range 10000 {
		args := strings.Fields(randomSteps(random) + " FILTER 1")
		i, word := random.IntN(len(args)), pick(random, "", "0", "-1", "9223372036854775807", "@", "AS")
		steps := strings.Join(slices.Replace(args, i, i+random.IntN(2), pick(random, word, pick(random, args...))), " ")
		want, errWhole := execute(ix, aggregate.Options{}, steps, trees)
		got, err := execute(ix, aggregate.Options{}, steps, trees[2:], trees[:2])
		if (err == nil) != (errWhole == nil) || got != want || errors.Is(err, command.ErrMalformed) {
			t.Fatalf("%s\n got %s, %v\nwant %s, %v", steps, got, err, want, errWhole)
		}
	}
}

func randomPartial(t testing.TB, seed uint64) (*aggregate.Plan, []byte) {
	t.Helper()
	plan, err := newPlan(newIndex(t, hashSchema), aggregate.Options{}, randomSteps(rand.New(rand.NewPCG(seed, 0))))
	if err != nil {
		t.Fatal(err)
	}
	partial, err := partialOf(plan, trees)
	if err != nil {
		t.Fatal(err)
	}
	return plan, partial
}

func checkMerge(t *testing.T, plan *aggregate.Plan, partials ...[]byte) {
	t.Helper()
	result, err := plan.Merge(partials, always)
	expected := errors.Is(err, command.ErrMalformed) || errors.As(err, new(*katakv.Error))
	if err != nil && (!expected || result.Rows != nil) {
		t.Fatalf("%x: got %d rows and %v", partials, len(result.Rows), err)
	}
}

func TestDamagedPartials(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for seed := range uint64(300) {
		plan, partial := randomPartial(t, seed)
		for i := range partial {
			if _, err := plan.Merge([][]byte{partial[:i]}, always); !errors.Is(err, command.ErrMalformed) {
				t.Fatalf("seed %d, cut at %d: got %v, want ErrMalformed", seed, i, err)
			}
			damaged := slices.Clone(partial)
			damaged[i] = byte(random.IntN(pick(random, 6, 256)))
			checkMerge(t, plan, partial, damaged)
		}
	}
}

func FuzzPartial(f *testing.F) {
	for seed := range uint64(40) {
		_, partial := randomPartial(f, seed)
		f.Add(seed, partial)
	}
	f.Fuzz(func(t *testing.T, seed uint64, damaged []byte) {
		plan, partial := randomPartial(t, seed)
		checkMerge(t, plan, partial, damaged)
	})
}
