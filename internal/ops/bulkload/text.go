package bulkload

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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
		"pipe it in with 'unzip -p FILE', or save the sheet as CSV"},
	{"\xd0\xcf\x11\xe0", "the input is an Excel workbook: save the sheet as CSV"},
	{"\xff\xfe\x00\x00", utf32Advice},
	{"\x00\x00\xfe\xff", utf32Advice},
}

const utf32Advice = "the input is UTF-32: pipe it in with 'iconv -f UTF-32 -t UTF-8 FILE'"

// Text returns a stream as UTF-8 without a byte-order mark, and reports whether it converts the stream. A byte-order
// mark determines the encoding. Otherwise it is the named one, by default UTF-8: encodings cannot be told apart
// reliably, so they are never guessed.
func Text(in io.Reader, encodingName string) (text io.Reader, converted bool, err error) {
	named, err := lookupEncoding(encodingName)
	if err != nil {
		return nil, false, err
	}
	buffered := bufio.NewReaderSize(in, textBufferBytes)
	head, err := buffered.Peek(utf8.UTFMax)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, fmt.Errorf("read the input: %w", err)
	}
	for _, p := range binaryFormats {
		if bytes.HasPrefix(head, []byte(p.head)) {
			return nil, false, errors.New(p.advice)
		}
	}
	unmarked := transform.Transformer(named.NewDecoder())
	if named == unicode.UTF8 {
		unmarked = transform.Nop // keeps invalid bytes, so that checkEncoding can name them
	}
	decoded := bufio.NewReaderSize(transform.NewReader(buffered, unicode.BOMOverride(unmarked)), textBufferBytes)
	markedUTF16 := bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff"))
	converted = markedUTF16 || named != unicode.UTF8 && !bytes.HasPrefix(head, byteOrderMark)
	first, err := decoded.Peek(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, fmt.Errorf("read the input: %w", err)
	}
	if bytes.Contains(first, []byte{0}) {
		return nil, false, errZeroByte
	}
	return decoded, converted, nil
}

// errZeroByte refuses the whole input. Zero bytes are valid UTF-8, so errors of its records would not name the cause.
var errZeroByte = errors.New("the input has a zero byte in its first character: " +
	"UTF-16 without a byte-order mark needs --encoding utf-16le or utf-16be")

// lookupEncoding accepts the names that browsers use, and the IANA names, which include the DOS code pages.
func lookupEncoding(name string) (encoding.Encoding, error) {
	if named, err := htmlindex.Get(cmp.Or(name, "utf-8")); err == nil && named != encoding.Replacement {
		return named, nil
	}
	if named, _ := ianaindex.IANA.Encoding(name); named != nil {
		return named, nil
	}
	return nil, fmt.Errorf("unknown --encoding %q: use a name such as %s", name, encodingExamples)
}

const encodingExamples = "windows-1252 (Western Excel), windows-1251, macintosh, cp850, shift_jis, gbk or utf-16le"

// checkEncoding returns an error if a record that [Text] has converted was not valid in its original encoding. Decoders
// replace invalid bytes by U+FFFD, so that character is an error in converted text. For invalid UTF-8 the error names
// the first bad byte.
func checkEncoding(text []byte, config *Config) error {
	if config.Converted && bytes.Contains(text, []byte("\ufffd")) {
		if config.Encoding == "" {
			return errors.New("not valid UTF-16, or it has the replacement character U+FFFD: convert the file to UTF-8")
		}
		return fmt.Errorf("not valid %s: correct --encoding", config.Encoding)
	}
	if utf8.Valid(text) {
		return nil
	}
	for at := 0; ; {
		char, size := utf8.DecodeRune(text[at:])
		if char == utf8.RuneError && size == 1 {
			return fmt.Errorf("not UTF-8: byte %d of the record is 0x%02x; name the file's encoding with --encoding, "+
				"such as %s", at+1, text[at], encodingExamples)
		}
		at += size
	}
}
