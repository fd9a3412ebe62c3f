#include "textflag.h"

// FOLD multiplies a lane by the factors in X6, and adds the lane of the next block.
#define FOLD(lane, off) \
	MOVO lane, X4; \
	PCLMULQDQ $0x00, X6, lane; \
	PCLMULQDQ $0x11, X6, X4; \
	MOVOU off(SI), X5; \
	PXOR X4, lane; \
	PXOR X5, lane

// func fold(block *[foldBlock]byte, crc uint64, b *byte, n int, factors *[2]uint64)
TEXT ·fold(SB), NOSPLIT, $0-40
	MOVQ block+0(FP), DI
	MOVQ crc+8(FP), X4
	MOVQ b+16(FP), SI
	MOVQ n+24(FP), CX
	MOVQ factors+32(FP), AX
	MOVOU (AX), X6
	MOVOU 0(SI), X0
	MOVOU 16(SI), X1
	MOVOU 32(SI), X2
	MOVOU 48(SI), X3
	PXOR X4, X0
	SUBQ $64, CX
loop:
	ADDQ $64, SI
	FOLD(X0, 0)
	FOLD(X1, 16)
	FOLD(X2, 32)
	FOLD(X3, 48)
	SUBQ $64, CX
	JNZ loop
	MOVOU X0, 0(DI)
	MOVOU X1, 16(DI)
	MOVOU X2, 32(DI)
	MOVOU X3, 48(DI)
	RET
