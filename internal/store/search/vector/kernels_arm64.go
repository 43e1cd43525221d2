package vector

// NEON is part of every arm64 CPU.
const hasSIMD = true
