package engine

// Pressure says how far flushes and compactions lag behind the commits. At zero they keep up, and at MaxPressure
// commits are about to stall.
type Pressure uint8

// MaxPressure is the highest [Pressure].
const MaxPressure Pressure = 32

// PressureOf returns the pressure at which so much of a buffer's capacity is used.
func PressureOf(used, capacity int64) Pressure {
	return Pressure(min(max(used, 0), capacity) * int64(MaxPressure) / capacity)
}
