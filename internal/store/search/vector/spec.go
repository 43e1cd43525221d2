package vector

// Algorithm is the way a field is searched.
type Algorithm uint8

// The algorithms.
const (
	Flat Algorithm = iota // exact
	HNSW                  // approximate
)

// String returns the name in FT.CREATE.
func (a Algorithm) String() string { return [...]string{"FLAT", "HNSW"}[a] }

// Type is the type of a vector's components. They are little-endian.
type Type uint8

// The types.
const (
	Float32 Type = iota
	Float64
	// The narrow types are only declared: see [Spec.Narrow].
	Float16
	BFloat16
	Int8
	Uint8
)

// String returns the name in FT.CREATE.
func (t Type) String() string {
	return [...]string{"FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"}[t]
}

// Bytes returns the size of one component.
func (t Type) Bytes() int { return [...]int{4, 8, 2, 2, 1, 1}[t] }

// Metric is a distance function.
type Metric uint8

// The metrics, as Redis defines them.
const (
	L2     Metric = iota // the squared Euclidean distance
	IP                   // one minus the inner product
	Cosine               // one minus the cosine of the angle
)

// String returns the name in FT.CREATE.
func (m Metric) String() string { return [...]string{"L2", "IP", "COSINE"}[m] }

// Redis's defaults for HNSW fields.
const (
	DefaultM              = 16
	DefaultEFConstruction = 200
	DefaultEFRuntime      = 10
	DefaultEpsilon        = 0.01
)

const (
	// MaxDim keeps sums over quantized components within 32 bits.
	MaxDim = 32768
	// MaxM limits the links of one vector to 4 KiB.
	MaxM = 512
	// MaxEFConstruction limits the time that one insertion takes.
	MaxEFConstruction = 4096
)

// Spec describes a vector field. Its numbers are positive and within the limits above.
type Spec struct {
	Algorithm Algorithm
	Type      Type // as stored: Float32 or Float64
	Narrow    Type // unless zero, the type in hashes and queries, which is stored as Float32
	Dim       int
	Metric    Metric

	// Only for HNSW:
	M              int     // links per vector and layer; twice as many in the bottom layer
	EFConstruction int     // candidates kept while inserting
	EFRuntime      int     // candidates kept while searching, unless the query overrides it
	Epsilon        float64 // Redis's tolerance for range queries, which are exact here
}

// Bytes returns the size of one stored vector.
func (s Spec) Bytes() int { return s.Dim * s.Type.Bytes() }
