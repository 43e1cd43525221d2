package match

import (
	"errors"

	"github.com/katakv/katakv"
)

const (
	// MaxExpansions limits the terms of one segment that a query's patterns and fuzzy terms match together. Their
	// cursors then take about 40 MB.
	MaxExpansions = 250_000
	// maxPositions limits the occurrences of one phrase's words in one document to 64 MB.
	maxPositions = 16 << 20
	// pollSteps is the work between two calls of goOn. A step takes tens of nanoseconds.
	pollSteps = 4096
	// visitSteps is the assumed work of a caller of Each per row, for which it may load the document.
	visitSteps = 64
)

var (
	// ErrStopped means that goOn returned false.
	ErrStopped = errors.New("search stopped")

	errTooManyExpansions = katakv.Errorf(katakv.CodeTooLarge,
		"the query's prefix, wildcard and fuzzy terms match more than %d terms; make them more specific", MaxExpansions)
	errTooManyPositions = katakv.Errorf(katakv.CodeTooLarge,
		"the query's words occur more than %d times in one document; use fewer words", maxPositions)
)
