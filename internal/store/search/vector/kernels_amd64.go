package vector

import "github.com/klauspost/cpuid/v2"

var hasSIMD = cpuid.CPU.Supports(cpuid.AVX2, cpuid.FMA3)
