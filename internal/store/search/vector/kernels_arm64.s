#include "textflag.h"

// Go's assembler lacks most of these. The operands are register numbers, with the destination last.
#define ENCODE(op, m, n, d) WORD $(op | (m<<16) | (n<<5) | d)
#define FADDP32(m, n, d) ENCODE(0x6e20d400, m, n, d)
#define FADDP64(m, n, d) ENCODE(0x6e60d400, m, n, d)
#define FSUB32(m, n, d) ENCODE(0x4ea0d400, m, n, d)
#define FSUB64(m, n, d) ENCODE(0x4ee0d400, m, n, d)
#define FMLA32(m, n, d) ENCODE(0x4e20cc00, m, n, d)
#define FMLA64(m, n, d) ENCODE(0x4e60cc00, m, n, d)
#define ADDP32(m, n, d) ENCODE(0x4ea0bc00, m, n, d)
#define SMULL8(m, n, d) ENCODE(0x0e20c000, m, n, d)
#define SMLAL8HIGH(m, n, d) ENCODE(0x4e208000, m, n, d)
#define SADALP16(n, d) ENCODE(0x4e606800, 0, n, d)

// SUM applies STEP to the R2 bytes at R0 and R1, and leaves partial sums in the lanes of V0, added pairwise once. Four
// accumulators hide the latency of the additions.
#define SUM(STEP, ADDP) \
	VEOR V0.B16, V0.B16, V0.B16; \
	VEOR V1.B16, V1.B16, V1.B16; \
	VEOR V2.B16, V2.B16, V2.B16; \
	VEOR V3.B16, V3.B16, V3.B16; \
two: \
	CMP $64, R2; \
	BLT one; \
	VLD1.P 64(R0), [V4.B16, V5.B16, V6.B16, V7.B16]; \
	VLD1.P 64(R1), [V8.B16, V9.B16, V10.B16, V11.B16]; \
	STEP(4, 8, 0); \
	STEP(5, 9, 1); \
	STEP(6, 10, 2); \
	STEP(7, 11, 3); \
	SUB $64, R2; \
	B two; \
one: \
	CBZ R2, done; \
	VLD1 (R0), [V4.B16, V5.B16]; \
	VLD1 (R1), [V8.B16, V9.B16]; \
	STEP(4, 8, 0); \
	STEP(5, 9, 1); \
done: \
	ADDP(1, 0, 0); \
	ADDP(3, 2, 2); \
	ADDP(2, 0, 0); \
	ADDP(0, 0, 0)

// Two products of at most 127*127 fit in 16 bits.
#define DOT8(x, y, sum) SMULL8(x, y, 12); SMLAL8HIGH(x, y, 12); SADALP16(12, sum)

#define SQUARES32(x, y, sum) FSUB32(x, y, x); FMLA32(x, x, sum)
#define SQUARES64(x, y, sum) FSUB64(x, y, x); FMLA64(x, x, sum)

TEXT ·simdDot8(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	SUM(DOT8, ADDP32)
	ADDP32(0, 0, 0)
	VMOV V0.S[0], R0
	MOVW R0, ret+24(FP)
	RET

TEXT ·simdDot32(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	SUM(FMLA32, FADDP32)
	FADDP32(0, 0, 0)
	FMOVS F0, ret+24(FP)
	RET

TEXT ·simdDot64(SB), NOSPLIT, $0-32
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	SUM(FMLA64, FADDP64)
	FMOVD F0, ret+24(FP)
	RET

TEXT ·simdSquares32(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	SUM(SQUARES32, FADDP32)
	FADDP32(0, 0, 0)
	FMOVS F0, ret+24(FP)
	RET

TEXT ·simdSquares64(SB), NOSPLIT, $0-32
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	SUM(SQUARES64, FADDP64)
	FMOVD F0, ret+24(FP)
	RET
