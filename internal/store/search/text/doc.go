// Package text turns text into index terms, following Redis: it splits words, lowers their case, drops stop words,
// and adds stems and phonetic codes.
//
// Terms are stored in segments. A change to any rule here needs a new version of [Rules].
//
// # Concurrency
//
// A Tokenizer is for one goroutine. Everything else is immutable.
package text
