package client

import (
	"context"
	"iter"
	"slices"
)

// scan returns the elements that a command such as HSCAN finds, page by page. Each element consists of width values.
func scan[T any](
	ctx context.Context, c Commands, name, key, pattern string, width int, decode func([]Value) (T, error),
) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for cursor := "0"; ; {
			page, err := do(ctx, c, readOperation(asPage(width, decode),
				key, name, key, cursor, "MATCH", pattern, "COUNT", scanPageSize))
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, element := range page.elements {
				if !yield(element, nil) {
					return
				}
			}
			if cursor = page.cursor; cursor == "0" {
				return
			}
		}
	}
}

// page is a reply to a command such as HSCAN.
type page[T any] struct {
	cursor   string
	elements []T
}

// asPage returns the decoder for a reply to a command such as HSCAN: the next cursor, and elements that consist of
// width values each.
func asPage[T any](width int, decode func([]Value) (T, error)) func(Value) (page[T], error) {
	return func(v Value) (page[T], error) {
		if len(v.Elems) != 2 || v.Elems[0].Kind != KindBulk {
			return page[T]{}, unexpected(v)
		}
		elements, err := asSeveral(width, decode)(v.Elems[1])
		return page[T]{v.Elems[0].Text(), elements}, err
	}
}

// asSeveral decodes a sequence of elements that consist of width values each.
func asSeveral[T any](width int, decode func([]Value) (T, error)) func(Value) ([]T, error) {
	return func(v Value) ([]T, error) {
		if !v.isSequenceOf(width) {
			return nil, unexpected(v)
		}
		list := make([]T, 0, len(v.Elems)/width)
		for element := range slices.Chunk(v.Elems, width) {
			one, err := decode(element)
			if err != nil {
				return nil, err
			}
			list = append(list, one)
		}
		return list, nil
	}
}

// isSequenceOf reports whether a value is a sequence of elements that consist of width values each.
func (v *Value) isSequenceOf(width int) bool {
	return (v.Kind == KindArray || v.Kind == KindMap || v.Kind == KindSet) && len(v.Elems)%width == 0
}
