// Package memory runs nodes in real control groups with small memory limits, and checks that the kernel kills none of
// them, whatever their clients do. It needs root.
//
// # Concurrency
//
// The tests run one after the other, and should have the machine to themselves.
package memory
