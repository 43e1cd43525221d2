package manual

import (
	"fmt"
	"os"
	"strings"
)

// Block is a fenced block of code.
type Block struct {
	Line     int    // of its first line of code, counted from 1
	Language string // such as "sh"
	Mode     string // the word after the language: "", "server", "not-run", or a file name
	Code     string
}

// Read returns the code blocks of a page, which is a file, in their order.
func Read(page string) ([]Block, error) {
	data, err := os.ReadFile(page)
	if err != nil {
		return nil, fmt.Errorf("read a page: %w", err)
	}
	return parse(string(data)), nil
}

// parse returns the fenced blocks of a page.
func parse(page string) []Block {
	const fence = "```"
	var blocks []Block
	open, indent := false, ""
	for i, line := range strings.SplitAfter(page, "\n") {
		text := strings.TrimSpace(line)
		switch {
		case open && text == fence:
			open = false
		case open:
			blocks[len(blocks)-1].Code += strings.TrimPrefix(line, indent)
		case strings.HasPrefix(text, fence):
			open = true
			indent, _, _ = strings.Cut(line, fence)
			language, mode, _ := strings.Cut(strings.TrimPrefix(text, fence), " ")
			blocks = append(blocks, Block{Line: i + 2, Language: language, Mode: mode})
		}
	}
	return blocks
}
