package httpapi

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
)

const (
	// headerJourney with the value journeyOn asks for the steps of the operation. The answer has them in headers of the
	// same name.
	headerJourney = "Kata-Journey"
	journeyOn     = "1"
	// maxJourneyBytes bounds these headers in total. It is enough for twice as many steps as a write has. Proxies allow
	// 8 KiB for all headers.
	maxJourneyBytes = 4 << 10
)

// journeyOf returns a new request trace (journey) if the header Kata-Journey asks for one, or nil.
func journeyOf(h http.Header) (*journey.Journey, *katakv.Error) {
	given := h.Values(headerJourney)
	switch {
	case len(given) == 0:
		return nil, nil
	case len(given) == 1 && given[0] == journeyOn:
		return journey.New(), nil
	}
	return nil, katakv.Errorf(katakv.CodeInvalid,
		"invalid %s: send %q once, or omit it", headerJourney, journeyOn)
}

// setJourney writes a journey into the headers of an answer, as a list of structured fields (RFC 9651). Each step is on
// a line that begins with its name:
//
//	Kata-Journey: durable;at-us=1012;margin-us=90;node=2;role=leader;shard=40;peer=3
//
// If the headers are full, the last line says how many steps are missing.
func setJourney(h http.Header, report journey.Report) {
	size, dropped := 0, report.Dropped
	for i := range report.Steps {
		line := stepLine(&report.Steps[i])
		if size += len(line); size > maxJourneyBytes {
			dropped += len(report.Steps) - i
			break
		}
		h.Add(headerJourney, line)
	}
	if dropped > 0 {
		h.Add(headerJourney, fmt.Sprintf("dropped;steps=%d", dropped))
	}
}

// stepLine formats one step of a request trace as a header value, such as "durable;at-us=1012;node=2". The step's name
// comes first, so it is not repeated among the fields.
func stepLine(s *journey.Step) string {
	line := []byte(s.Kind.String())
	for _, f := range s.Fields(nil) {
		switch {
		case f.Name == journey.FieldStep:
		case f.Word != "":
			line = append(append(append(append(line, ';'), f.Name...), '='), f.Word...)
		default:
			line = strconv.AppendInt(append(append(append(line, ';'), f.Name...), '='), f.Number, 10)
		}
	}
	return string(line)
}
