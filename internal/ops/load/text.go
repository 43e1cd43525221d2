package load

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/base/textfile"
)

// textBufferBytes is how much of a stream is read at a time.
const textBufferBytes = 64 << 10

// byteOrderMark is the UTF-8 byte-order mark, with which many Windows programs begin their files.
var byteOrderMark = []byte("\xef\xbb\xbf")

// binaryFormats are the first bytes of files that are not text, with advice for each.
var binaryFormats = []struct{ head, advice string }{
	{"\x1f\x8b", "the input is compressed with gzip: pipe it in with 'zcat FILE'"},
	{"\x28\xb5\x2f", "the input is compressed with zstd: pipe it in with 'zstdcat FILE'"},
	{"\xfd7z", "the input is compressed with xz: pipe it in with 'xzcat FILE'"},
	{"BZh", "the input is compressed with bzip2: pipe it in with 'bzcat FILE'"},
	{"PK\x03", "the input is a ZIP file or a spreadsheet: " +
		"pipe it in with 'unzip -p FILE', or save the sheet as CSV and convert that, as 'katakv load --help' shows"},
}

// Text returns a stream as UTF-8 without a byte-order mark. It recognizes UTF-16 by its byte-order mark, or by a zero
// byte in the first character, which JSON never has; converted then is true. Other encodings cannot be told apart:
// their lines are refused when they are parsed.
func Text(in io.Reader) (text io.Reader, converted bool, err error) {
	buffered := bufio.NewReaderSize(in, textBufferBytes)
	head, err := buffered.Peek(len(byteOrderMark))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, fmt.Errorf("read the input: %w", err)
	}
	for _, p := range binaryFormats {
		if bytes.HasPrefix(head, []byte(p.head)) {
			return nil, false, errors.New(p.advice)
		}
	}
	return textfile.NewReader(buffered)
}
