// Package highlight marks the words of a text that a query asks for, and cuts the text down to the parts around them:
// HIGHLIGHT and SUMMARIZE of FT.SEARCH. It splits the text into words again, so indexes store no byte offsets.
//
// # Concurrency
//
// A Highlighter is for one goroutine.
package highlight
