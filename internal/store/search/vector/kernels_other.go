//go:build !amd64 && !arm64

package vector

func (t Type) dot(a, b []byte) float64       { return t.portableDot(a, b) }
func (t Type) squaredL2(a, b []byte) float64 { return t.portableSquaredL2(a, b) }
func dotInt8(a, b []byte) int32              { return portableDotInt8(a, b) }
