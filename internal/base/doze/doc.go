// Package doze lets the periodic work of a process share a few wake-ups, each of which costs more than the work.
//
// While a [Gate] is dozing, the timers that go through it fire together, at multiples of [Interval]. Periodic work is
// slowed down but never stopped. When the dozing ends, timers with a shorter period fire at once. While the process is
// awake, timers keep their periods, and those that are multiples of [Beat] fire together.
//
// # Concurrency
//
// Any goroutine may use a Gate, but only one at a time may call Set. A Ticker belongs to one goroutine.
package doze
