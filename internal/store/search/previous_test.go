package search_test

import (
	"bytes"
	"testing"

	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/schema"
)

func TestIgnoresAddedFields(t *testing.T) {
	previous, err := schema.Parse(bytes.Fields([]byte("i SCHEMA title TEXT tag TAG")))
	if err != nil {
		t.Fatal(err)
	}
	ix, err := previous.Alter(bytes.Fields([]byte("SCHEMA ADD body TEXT cost AS price NUMERIC title AS exact TAG")))
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]bool{
		"ft.search i @title:price SORTBY tag": true,
		"ft.aggregate i * GROUPBY 1 @tag":     true,
		"ft.tagvals i tag":                    true,
		"ft.search i word":                    false,
		"ft.search i -@body:word":             false,
		"ft.search i * RETURN 1 price":        false,
		"ft.search i * FILTER price 1 2":      false,
		"ft.aggregate i * LOAD 1 @cost":       false,
		"ft.aggregate i * FILTER 1<@price":    false,
	} {
		if got := search.IgnoresAddedFields(bytes.Fields([]byte(line)), previous, ix); got != want {
			t.Errorf("%s: got %v", line, got)
		}
	}
}
