package bench

import (
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	imageDim     = 28 * 28
	imageCount   = 60_000
	imageQueries = 500
	// imageBuckets divides the images by their number, so that a filter on one bucket keeps 1 %.
	imageBuckets = 100
)

// readDataset returns a compressed file of a Debian package.
func readDataset(name, debianPackage string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%w: install the Debian package %s", err, debianPackage)
	}
	defer func() { _ = file.Close() }()
	reader, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}

// images are Fashion-MNIST pictures, one byte per pixel. The queries are from its test set.
type images struct{ stored, queries [][]byte }

func readImages(count int) (images, error) {
	const headerBytes = 16
	var sets [2][][]byte
	for i, name := range []string{"train", "t10k"} {
		file := "/usr/share/datasets/fashion-mnist/" + name + "-images-idx3-ubyte.gz"
		data, err := readDataset(file, "dataset-fashion-mnist")
		if err != nil {
			return images{}, err
		}
		sets[i] = slices.Collect(slices.Chunk(data[headerBytes:], imageDim))
	}
	return images{sets[0][:count], sets[1][:imageQueries]}, nil
}

func (m images) fields(i int) []any {
	return []any{"v", redisVector(m.stored[i]), "bucket", i % imageBuckets}
}

func redisVector(pixels []byte) []byte {
	v := make([]byte, 0, 4*len(pixels))
	for _, pixel := range pixels {
		v = binary.LittleEndian.AppendUint32(v, math.Float32bits(float32(pixel)))
	}
	return v
}

// truth returns the nearest images of each query, by a scan that shares no code with the servers. If
// filtered, query q considers only bucket q % imageBuckets.
func (m images) truth(cache string, filtered, cosine bool) (nearest [][]int, err error) {
	name := filepath.Join(cache,
		fmt.Sprintf("fashion-%d-%d-%t-%t.json", len(m.stored), len(m.queries), filtered, cosine))
	if data, err := os.ReadFile(name); err == nil && json.Unmarshal(data, &nearest) == nil {
		return nearest, nil
	}
	nearest = make([][]int, len(m.queries))
	distances := make([]float64, len(m.stored))
	queryScales, scales := pixelScales(m.queries, cosine), pixelScales(m.stored, cosine)
	for q, query := range m.queries {
		limit := math.Inf(1)
		for i, image := range m.stored {
			if filtered && i%imageBuckets != q%imageBuckets {
				continue
			}
			if distances[i] = pixelDistance(query, image, queryScales[q], scales[i], limit); distances[i] >= limit {
				continue
			}
			nearest[q] = append(nearest[q], i)
			slices.SortFunc(nearest[q], func(a, b int) int { return cmp.Compare(distances[a], distances[b]) })
			if len(nearest[q]) >= searchTop {
				nearest[q], limit = nearest[q][:searchTop], distances[nearest[q][searchTop-1]]
			}
		}
	}
	data, err := json.Marshal(nearest)
	return nearest, cmp.Or(err, os.MkdirAll(cache, 0o755), os.WriteFile(name, data, 0o600))
}

// pixelScales returns the factor for each image's pixels. Scaled to length 1, L2 orders images as cosine does.
func pixelScales(all [][]byte, cosine bool) []float64 {
	scales := slices.Repeat([]float64{1}, len(all))
	for i := 0; cosine && i < len(all); i++ {
		scales[i] /= math.Sqrt(pixelDistance(all[i], all[i], 1, 0, math.Inf(1)))
	}
	return scales
}

// pixelDistance returns the squared distance between scaled images, but stops adding at the limit.
func pixelDistance(a, b []byte, scaleA, scaleB, limit float64) (sum float64) {
	for i := 0; i < len(a) && sum < limit; i++ {
		d := float64(a[i])*scaleA - float64(b[i])*scaleB
		sum += d * d
	}
	return sum
}

// readDictionary returns the words of GCIDE entries. It keeps only letters, so that all tokenizers agree, and drops the
// bracketed notes, which name the same source in nearly every entry.
func readDictionary(count int) (entries [][]string, err error) {
	text, err := readDataset("/usr/share/dictd/gcide.dict.dz", "dict-gcide")
	if err != nil {
		return nil, err
	}
	index, err := os.ReadFile("/usr/share/dictd/gcide.index")
	if err != nil {
		return nil, err
	}
	notes, seen := regexp.MustCompile(`\[[^\]]*\]`), map[string]bool{}
	for line := range strings.Lines(string(index)) {
		columns := strings.Split(strings.TrimSpace(line), "\t") // headword, offset, length
		if len(columns) != 3 || seen[columns[1]] {
			continue
		}
		seen[columns[1]] = true
		entry := notes.ReplaceAll(text[dictNumber(columns[1]):][:dictNumber(columns[2])], nil)
		words := strings.FieldsFunc(strings.ToLower(string(entry)), func(r rune) bool { return r < 'a' || r > 'z' })
		if entries = append(entries, words); len(entries) == count {
			return entries, nil
		}
	}
	return nil, fmt.Errorf("the dictionary has only %d of %d entries", len(entries), count)
}

func dictNumber(digits string) (n int) {
	for _, digit := range digits {
		n = 64*n + strings.IndexRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", digit)
	}
	return n
}
