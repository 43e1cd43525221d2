package rdb

import "github.com/katakv/katakv"

// functionsVersion is that of the first Redis with functions: 7.0.
const functionsVersion = 10

var (
	errNoFunction = katakv.Errorf(katakv.CodeInvalid, "given type is not a function")
	errFunctions  = katakv.Errorf(katakv.CodeInvalid, "failed loading the given functions payload")
)

// SealFunctions returns libraries of functions as FUNCTION DUMP does, given their sources.
func SealFunctions(sources []string) []byte {
	var data []byte
	for _, source := range sources {
		data = appendText(append(data, recordFunctions), []byte(source))
	}
	return Seal(data, functionsVersion)
}

// ParseFunctions returns the sources of the function libraries in a payload of FUNCTION DUMP, for FUNCTION RESTORE. It
// fails if the checksum is wrong, a record is no library, or a source is longer than maxBytes.
func ParseFunctions(payload []byte, maxBytes int) (sources []string, err *katakv.Error) {
	data, _, err := unseal(payload)
	if err != nil {
		return nil, err
	}
	d := &decoder{data: data, maxBytes: maxBytes, maxUnpacked: katakv.MaxValueBytes}
	for len(d.data) > 0 {
		if d.byte() != recordFunctions {
			return nil, errNoFunction
		}
		source := d.text()
		if d.failed || d.tooLong {
			return nil, errFunctions
		}
		sources = append(sources, string(source))
	}
	return sources, nil
}
