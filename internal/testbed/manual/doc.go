// Package manual keeps the pages of the manual, README.md and docs, consistent with the product.
//
// Part is for text that is generated from the code: a test compares it with the page, or writes it there when run with
// -rewrite. Read returns the code blocks of a page, so that a test can run them. The language of a fenced block says
// how to run it:
//
//   - `sh`: commands, all of which succeed;
//   - `console`: commands after a `$`, input of the last one after a prompt such as `127.0.0.1:7301>`, and their
//     output;
//   - `sh server`: a command that runs until the end of the page;
//   - `console server`: such a command and its output, which later blocks may cause;
//   - `go`: a program, or a part of one;
//   - `go main.go`: a file that the reader saves under that name.
//
// A block that cannot be run has "not-run" after its language: `sh not-run`. Rendered pages do not show these words.
//
// # Concurrency
//
// All functions are called from one test at a time.
package manual
