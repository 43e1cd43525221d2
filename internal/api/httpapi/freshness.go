package httpapi

import (
	"time"

	"github.com/katakv/katakv"
)

// freshness summarizes several answers: the weakest consistency level, and the greatest age. The zero value is that of
// no answer.
type freshness struct {
	answers int
	level   katakv.Level
	age     time.Duration
}

// add includes one page of a listing in the summary, which keeps the weakest consistency level and the greatest age.
// Weaker levels have higher numbers. One unknown age makes the summary's age unknown.
func (f *freshness) add(served *katakv.Served) {
	f.answers++
	f.level = max(f.level, served.Level)
	if f.age != katakv.UnknownAge {
		f.age = max(f.age, served.Age)
		if served.Age == katakv.UnknownAge {
			f.age = katakv.UnknownAge
		}
	}
}

// describe copies the weakest consistency level and the greatest age of a listing's pages into its last line.
func (f *freshness) describe(line *lastLine) {
	if f.answers == 0 {
		return
	}
	line.Level = f.level.String()
	if f.age != katakv.UnknownAge {
		ms := ageMilliseconds(f.age)
		line.AgeMs = &ms
	}
}
