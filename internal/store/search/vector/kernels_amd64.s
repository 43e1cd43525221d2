#include "textflag.h"

// SUM applies STEP to the CX bytes at SI and DI, and leaves partial sums in the lanes of X0. Four accumulators hide the
// latency of the additions.
#define SUM(STEP, ADD) \
	VPXOR Y0, Y0, Y0; \
	VPXOR Y1, Y1, Y1; \
	VPXOR Y2, Y2, Y2; \
	VPXOR Y3, Y3, Y3; \
four: \
	CMPQ CX, $128; \
	JB one; \
	STEP(0, Y0); \
	STEP(32, Y1); \
	STEP(64, Y2); \
	STEP(96, Y3); \
	ADDQ $128, SI; \
	ADDQ $128, DI; \
	SUBQ $128, CX; \
	JMP four; \
one: \
	TESTQ CX, CX; \
	JZ done; \
	STEP(0, Y0); \
	ADDQ $32, SI; \
	ADDQ $32, DI; \
	SUBQ $32, CX; \
	JMP one; \
done: \
	ADD Y1, Y0, Y0; \
	ADD Y3, Y2, Y2; \
	ADD Y2, Y0, Y0; \
	VEXTRACTF128 $1, Y0, X1; \
	ADD X1, X0, X0; \
	VZEROUPPER

// VPMADDUBSW multiplies unsigned by signed bytes, so the sign of a moves to b. Two products of at most 127*127 cannot
// saturate it. Y6 holds 16-bit ones.
#define DOT8(at, sum) \
	VMOVDQU at(SI), Y4; \
	VMOVDQU at(DI), Y5; \
	VPSIGNB Y4, Y5, Y5; \
	VPABSB Y4, Y4; \
	VPMADDUBSW Y5, Y4, Y4; \
	VPMADDWD Y6, Y4, Y4; \
	VPADDD Y4, sum, sum

TEXT ·simdDot8(SB), NOSPLIT, $0-28
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	VPCMPEQW Y6, Y6, Y6
	VPABSW Y6, Y6
	SUM(DOT8, VPADDD)
	VPHADDD X0, X0, X0
	VPHADDD X0, X0, X0
	VMOVD X0, AX
	MOVL AX, ret+24(FP)
	RET

#define DOT32(at, sum) \
	VMOVUPS at(SI), Y4; \
	VFMADD231PS at(DI), Y4, sum

TEXT ·simdDot32(SB), NOSPLIT, $0-28
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	SUM(DOT32, VADDPS)
	VHADDPS X0, X0, X0
	VHADDPS X0, X0, X0
	MOVSS X0, ret+24(FP)
	RET

#define DOT64(at, sum) \
	VMOVUPD at(SI), Y4; \
	VFMADD231PD at(DI), Y4, sum

TEXT ·simdDot64(SB), NOSPLIT, $0-32
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	SUM(DOT64, VADDPD)
	VHADDPD X0, X0, X0
	MOVSD X0, ret+24(FP)
	RET

#define SQUARES32(at, sum) \
	VMOVUPS at(SI), Y4; \
	VSUBPS at(DI), Y4, Y4; \
	VFMADD231PS Y4, Y4, sum

TEXT ·simdSquares32(SB), NOSPLIT, $0-28
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	SUM(SQUARES32, VADDPS)
	VHADDPS X0, X0, X0
	VHADDPS X0, X0, X0
	MOVSS X0, ret+24(FP)
	RET

#define SQUARES64(at, sum) \
	VMOVUPD at(SI), Y4; \
	VSUBPD at(DI), Y4, Y4; \
	VFMADD231PD Y4, Y4, sum

TEXT ·simdSquares64(SB), NOSPLIT, $0-32
	MOVQ a+0(FP), SI
	MOVQ b+8(FP), DI
	MOVQ n+16(FP), CX
	SUM(SQUARES64, VADDPD)
	VHADDPD X0, X0, X0
	MOVSD X0, ret+24(FP)
	RET
