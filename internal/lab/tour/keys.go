package tour

import (
	"cmp"
	"debug/elf"
	"debug/gosym"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// function is one record of the tour's data: a function of this program.
type function struct {
	Name  string `json:"name"`
	File  string `json:"file"`
	Line  int    `json:"line"`
	Bytes uint64 `json:"bytes"` // of machine code
}

// readFunctions returns the functions of a Go executable, sorted by name and without duplicate names. The tour uses the
// names as realistic keys that need no data file: every Go program has a table of them, for stack traces.
func readFunctions(program string) ([]function, error) {
	file, err := elf.Open(program)
	if err != nil {
		return nil, fmt.Errorf("read the names in this program: %w", err)
	}
	defer file.Close()
	lines, code := file.Section(".gopclntab"), file.Section(".text")
	if lines == nil || code == nil {
		return nil, errors.New("read the names in this program: it has no table of functions")
	}
	data, err := lines.Data()
	if err != nil {
		return nil, fmt.Errorf("read the names in this program: %w", err)
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(data, code.Addr))
	if err != nil {
		return nil, fmt.Errorf("read the names in this program: %w", err)
	}
	functions := make([]function, 0, len(table.Funcs))
	for i := range table.Funcs {
		f := &table.Funcs[i]
		source, line, _ := table.PCToLine(f.Entry)
		functions = append(functions, function{
			Name: f.Name, File: path.Base(source), Line: line,
			Bytes: f.End - f.Entry,
		})
	}
	slices.SortStableFunc(functions, func(a, b function) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(functions, func(a, b function) bool { return a.Name == b.Name }), nil
}

// records returns the functions in the format of package load, one in each line.
func records(functions []function) (string, error) {
	var lines strings.Builder
	encoder := json.NewEncoder(&lines)
	encoder.SetEscapeHTML(false)
	for i := range functions {
		if err := encoder.Encode(&functions[i]); err != nil {
			return "", fmt.Errorf("encode a record: %w", err)
		}
	}
	return lines.String(), nil
}
