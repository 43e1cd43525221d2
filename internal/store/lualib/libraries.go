package lualib

import (
	"fmt"
	"slices"
	"strings"
)

// Libraries are all libraries of a cluster, sorted by name. No two of them have a function of the same name. The
// methods return a new value, and errors in Redis's words.
type Libraries []*Library

// Named returns the library with a name, or nil.
func (ls Libraries) Named(name string) *Library {
	if i, found := ls.search(name); found {
		return ls[i]
	}
	return nil
}

func (ls Libraries) search(name string) (int, bool) {
	return slices.BinarySearchFunc(ls, name, func(l *Library, name string) int { return strings.Compare(l.Name, name) })
}

// Function returns the library that has a function, whose name may be in any case, or nil.
func (ls Libraries) Function(name string) *Library {
	for _, l := range ls {
		if slices.ContainsFunc(l.Functions, func(f Function) bool { return strings.EqualFold(f.Name, name) }) {
			return l
		}
	}
	return nil
}

// FunctionCount returns how many functions there are.
func (ls Libraries) FunctionCount() int {
	count := 0
	for _, l := range ls {
		count += len(l.Functions)
	}
	return count
}

// Without returns the libraries without one.
func (ls Libraries) Without(name string) Libraries {
	i, found := ls.search(name)
	if !found {
		return ls
	}
	return slices.Delete(slices.Clone(ls), i, i+1)
}

// Join returns the function libraries with added among them, and leaves ls unchanged. A library with the name of an
// existing one replaces it, or is an error if replace is false. A function name that another library has is always an
// error.
func (ls Libraries) Join(added Libraries, replace bool) (Libraries, error) {
	// All replaced libraries are removed first, so that their functions do not conflict with any added library.
	joined := ls
	for _, l := range added {
		if !replace && joined.Named(l.Name) != nil {
			return nil, fmt.Errorf("Library %s already exists", l.Name)
		}
		joined = joined.Without(l.Name)
	}
	for _, l := range added {
		for i := range l.Functions {
			if name := l.Functions[i].Name; joined.Function(name) != nil {
				return nil, fmt.Errorf("Function %s already exists", name)
			}
		}
		i, _ := joined.search(l.Name)
		joined = slices.Insert(slices.Clone(joined), i, l)
	}
	return joined, nil
}
