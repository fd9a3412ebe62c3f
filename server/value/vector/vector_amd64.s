#include "textflag.h"

// In every function, n is a positive multiple of 128.

#define COMBINE(op, off) \
	VMOVDQU off(SI), Y0; \
	op off(DX), Y0, Y0; \
	VMOVDQU Y0, off(DI)

// func andAVX2(dst, a, b *byte, n int)
TEXT ·andAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), DX
	MOVQ b+16(FP), SI
	MOVQ n+24(FP), CX
loop:
	COMBINE(VPAND, 0)
	COMBINE(VPAND, 32)
	COMBINE(VPAND, 64)
	COMBINE(VPAND, 96)
	ADDQ $128, DX
	ADDQ $128, SI
	ADDQ $128, DI
	SUBQ $128, CX
	JNZ loop
	VZEROUPPER
	RET

// func orAVX2(dst, a, b *byte, n int)
TEXT ·orAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), DX
	MOVQ b+16(FP), SI
	MOVQ n+24(FP), CX
loop:
	COMBINE(VPOR, 0)
	COMBINE(VPOR, 32)
	COMBINE(VPOR, 64)
	COMBINE(VPOR, 96)
	ADDQ $128, DX
	ADDQ $128, SI
	ADDQ $128, DI
	SUBQ $128, CX
	JNZ loop
	VZEROUPPER
	RET

#define INVERT(off) \
	VPXOR off(DI), Y1, Y0; \
	VMOVDQU Y0, off(DI)

// func notAVX2(b *byte, n int)
TEXT ·notAVX2(SB), NOSPLIT, $0-16
	MOVQ b+0(FP), DI
	MOVQ n+8(FP), CX
	VPCMPEQB Y1, Y1, Y1
loop:
	INVERT(0)
	INVERT(32)
	INVERT(64)
	INVERT(96)
	ADDQ $128, DI
	SUBQ $128, CX
	JNZ loop
	VZEROUPPER
	RET

// nibbleCounts holds the number of set bits in the values 0 to 15.
DATA nibbleCounts<>+0(SB)/8, $0x0302020102010100
DATA nibbleCounts<>+8(SB)/8, $0x0403030203020201
GLOBL nibbleCounts<>(SB), RODATA|NOPTR, $16

// COUNT adds the bit counts of v to the four sums in Y4.
#define COUNT(v) \
	VPSRLW $4, v, Y1; \
	VPAND Y6, v, Y0; \
	VPAND Y6, Y1, Y1; \
	VPSHUFB Y0, Y7, Y0; \
	VPSHUFB Y1, Y7, Y1; \
	VPADDB Y0, Y1, Y0; \
	VPSADBW Y5, Y0, Y0; \
	VPADDQ Y0, Y4, Y4

// ADD is a carry-save adder. It adds a and b to sum bit by bit, and leaves the carry in a.
#define ADD(sum, a, b) \
	VPXOR a, b, Y0; \
	VPAND a, b, a; \
	VPAND Y0, sum, Y1; \
	VPXOR Y0, sum, sum; \
	VPOR Y1, a, a

// ADD128 adds 128 bytes to the ones in Y8 and the twos in Y9.
#define ADD128(off, fours) \
	VMOVDQU (off+0)(SI), fours; \
	VMOVDQU (off+32)(SI), Y2; \
	ADD(Y8, fours, Y2); \
	VMOVDQU (off+64)(SI), Y3; \
	VMOVDQU (off+96)(SI), Y2; \
	ADD(Y8, Y3, Y2); \
	ADD(Y9, fours, Y3)

// onesCountAVX2 uses the Harley-Seal method, which counts only the carries of eight vectors. n is a multiple of 256.
//
// func onesCountAVX2(b *byte, n int) int
TEXT ·onesCountAVX2(SB), NOSPLIT, $0-24
	MOVQ b+0(FP), SI
	MOVQ n+8(FP), CX
	MOVQ $15, AX
	VMOVQ AX, X6
	VPBROADCASTB X6, Y6
	VBROADCASTI128 nibbleCounts<>(SB), Y7
	VPXOR Y4, Y4, Y4 // four sums
	VPXOR Y5, Y5, Y5
	VPXOR Y8, Y8, Y8
	VPXOR Y9, Y9, Y9
	VPXOR Y10, Y10, Y10
loop:
	ADD128(0, Y11)
	ADD128(128, Y12)
	ADD(Y10, Y11, Y12)
	COUNT(Y11)
	ADDQ $256, SI
	SUBQ $256, CX
	JNZ loop
	VPADDQ Y4, Y4, Y4
	COUNT(Y10)
	VPADDQ Y4, Y4, Y4
	COUNT(Y9)
	VPADDQ Y4, Y4, Y4
	COUNT(Y8)
	VEXTRACTI128 $1, Y4, X0
	VPADDQ X0, X4, X4
	VPSRLDQ $8, X4, X0
	VPADDQ X0, X4, X4
	VMOVQ X4, AX
	MOVQ AX, ret+16(FP)
	VZEROUPPER
	RET

// triples spreads 24 bytes over eight 32-bit lanes. The upper half is loaded from
// offset 8, so that no load passes the end of the input.
DATA triples<>+0(SB)/8, $0x8005040380020100
DATA triples<>+8(SB)/8, $0x800b0a0980080706
DATA triples<>+16(SB)/8, $0x8009080780060504
DATA triples<>+24(SB)/8, $0x800f0e0d800c0b0a
GLOBL triples<>(SB), RODATA|NOPTR, $32

// FIELD moves one six-bit field of each lane of Y0 to its own byte of Y1.
#define FIELD(shift, mask) \
	VPSLLD $shift, Y0, Y2; \
	VPAND mask, Y2, Y2; \
	VPOR Y2, Y1, Y1

// func maxSixBitAVX2(dst, packed *byte, n int)
TEXT ·maxSixBitAVX2(SB), NOSPLIT, $0-24
	MOVQ dst+0(FP), DI
	MOVQ packed+8(FP), SI
	MOVQ n+16(FP), CX
	MOVQ $63, AX
	VMOVQ AX, X4
	VPBROADCASTD X4, Y4
	VPSLLD $8, Y4, Y5
	VPSLLD $16, Y4, Y6
	VPSLLD $24, Y4, Y7
	VMOVDQU triples<>(SB), Y8
loop:
	VMOVDQU (SI), X0
	VINSERTI128 $1, 8(SI), Y0, Y0
	VPSHUFB Y8, Y0, Y0
	VPAND Y4, Y0, Y1
	FIELD(2, Y5)
	FIELD(4, Y6)
	FIELD(6, Y7)
	VPMAXUB (DI), Y1, Y1
	VMOVDQU Y1, (DI)
	ADDQ $24, SI
	ADDQ $32, DI
	SUBQ $32, CX
	JNZ loop
	VZEROUPPER
	RET

// lowTriples gathers the low three bytes of four 32-bit lanes.
DATA lowTriples<>+0(SB)/8, $0x0908060504020100
DATA lowTriples<>+8(SB)/8, $0x808080800e0d0c0a
GLOBL lowTriples<>(SB), RODATA|NOPTR, $16

// func packSixBitAVX2(packed, src *byte, n int)
TEXT ·packSixBitAVX2(SB), NOSPLIT, $0-24
	MOVQ packed+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+16(FP), CX
	MOVQ $0x4001, AX // joins two bytes into 12 bits
	VMOVQ AX, X4
	VPBROADCASTW X4, Y4
	MOVQ $0x10000001, AX // joins two words into 24 bits
	VMOVQ AX, X5
	VPBROADCASTD X5, Y5
	VBROADCASTI128 lowTriples<>(SB), Y6
loop:
	VPMADDUBSW (SI), Y4, Y0
	VPMADDWD Y5, Y0, Y0
	VPSHUFB Y6, Y0, Y0
	VMOVDQU X0, (DI)
	VEXTRACTI128 $1, Y0, 12(DI)
	ADDQ $32, SI
	ADDQ $24, DI
	SUBQ $32, CX
	JNZ loop
	VZEROUPPER
	RET
