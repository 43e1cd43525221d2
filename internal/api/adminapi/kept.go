package adminapi

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/base/bytesize"
)

// KeptData is what restores and snapshots have set aside on one node, for its operator to delete.
type KeptData []KeptPath

// KeptPath is a directory, or a pattern of directories, with its size.
type KeptPath struct {
	Path  string `json:"path"`
	Bytes int64  `json:"bytes"`
}

// String lists the sizes and paths.
func (k KeptData) String() string {
	var parts []string
	for _, p := range k {
		parts = append(parts, fmt.Sprintf("%s in %s", bytesize.Approximate(p.Bytes), p.Path))
	}
	return strings.Join(parts, ", ")
}
