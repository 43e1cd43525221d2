package datatype

// CheckedAdd returns the sum of two integers, and false if it overflows.
func CheckedAdd(a, b int64) (sum int64, fits bool) { return a + b, (a+b > a) == (b > 0) }
