package vector

import "golang.org/x/sys/cpu"

// prefixLen returns how many of n bytes the AVX2 loops can process.
func prefixLen(n int) int {
	if !cpu.X86.HasAVX2 {
		return 0
	}
	return n &^ 127
}

func andPrefix(dst, a, b []byte) (n int) {
	if n = prefixLen(len(b)); n > 0 {
		andAVX2(&dst[0], &a[0], &b[0], n)
	}
	return n
}

func orPrefix(dst, a, b []byte) (n int) {
	if n = prefixLen(len(b)); n > 0 {
		orAVX2(&dst[0], &a[0], &b[0], n)
	}
	return n
}

func notPrefix(b []byte) (n int) {
	if n = prefixLen(len(b)); n > 0 {
		notAVX2(&b[0], n)
	}
	return n
}

func onesCountPrefix(b []byte) (count, n int) {
	const step = 1 << 20 // assembly cannot be preempted
	n = prefixLen(len(b)) &^ 255
	for at := 0; at < n; at += step {
		count += onesCountStep(b[at:min(at+step, n)])
	}
	return count, n
}

// onesCountStep is not inlined because its prologue is a preemption point.
//
//go:noinline
func onesCountStep(b []byte) int { return onesCountAVX2(&b[0], len(b)) }

func maxSixBitPrefix(dst, packed []byte) (n int) {
	if n = prefixLen(len(dst)); n > 0 {
		maxSixBitAVX2(&dst[0], &packed[0], n)
	}
	return n
}

func packSixBitPrefix(packed, src []byte) (n int) {
	if n = prefixLen(max(len(src)-8, 0)); n > 0 { // the loop overwrites four bytes after its output
		packSixBitAVX2(&packed[0], &src[0], n)
	}
	return n
}

//go:noescape
func packSixBitAVX2(packed, src *byte, n int)

//go:noescape
func andAVX2(dst, a, b *byte, n int)

//go:noescape
func orAVX2(dst, a, b *byte, n int)

//go:noescape
func notAVX2(b *byte, n int)

//go:noescape
func onesCountAVX2(b *byte, n int) int

//go:noescape
func maxSixBitAVX2(dst, packed *byte, n int)
