// Package doze lets the periodic work of an idle process share a few wake-ups.
//
// While a [Gate] is dozing, the timers that go through it fire together, at multiples of [Interval]. Periodic work is
// slowed down but never stopped. When the dozing ends, timers with a shorter period fire at once. Otherwise the gate
// changes nothing.
//
// # Concurrency
//
// Any goroutine may use a Gate, but only one at a time may call Set. A Ticker belongs to one goroutine.
package doze
