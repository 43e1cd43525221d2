package main

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/base/bytesize"
)

// sizeText formats a size: "12.3 MiB".
func sizeText(bytes int64) string { return bytesize.Approximate(bytes) }

// rateText formats a number of operations per second.
func rateText(perSecond float64) string {
	if perSecond >= 10 || perSecond == 0 {
		return fmt.Sprintf("%.0f", perSecond)
	}
	return fmt.Sprintf("%.1f", perSecond)
}

// nodesText formats a number of nodes, to follow "any": "node", "2 nodes".
func nodesText(count int) string {
	if count == 1 {
		return "node"
	}
	return fmt.Sprintf("%d nodes", count)
}

// secondsText formats a duration, rounded to seconds.
func secondsText(seconds float64) string {
	if seconds < 1 {
		return "less than a second"
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}
