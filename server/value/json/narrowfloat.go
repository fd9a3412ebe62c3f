package json

import (
	"math"
	"strconv"
)

// RedisJSON prints an array of 16-bit or 32-bit floats with only as many digits as that precision
// needs. Loading these decimals instead of the exact values keeps the replies of JSON.GET the same.

// shortestFloat32 returns the shortest decimal that identifies a 32-bit float.
func shortestFloat32(bits uint64) float64 {
	text := strconv.FormatFloat(float64(math.Float32frombits(uint32(bits))), 'e', -1, 32)
	f, _ := strconv.ParseFloat(text, 64) // accepts all output of FormatFloat
	return f
}

// halfFormat is a 16-bit floating-point format.
type halfFormat struct{ fractionBits, bias int }

var (
	float16  = halfFormat{fractionBits: 10, bias: 15}
	bfloat16 = halfFormat{fractionBits: 7, bias: 127}
)

// value returns the exact value of bits, or NaN if it is not finite.
func (h halfFormat) value(bits uint64) float64 {
	exponent, fraction := int(bits&0x7fff)>>h.fractionBits, bits&(1<<h.fractionBits-1)
	if exponent > 2*h.bias {
		return math.NaN()
	}
	if exponent > 0 {
		fraction |= 1 << h.fractionBits
	}
	f := math.Ldexp(float64(fraction), max(exponent, 1)-h.bias-h.fractionBits)
	if bits&0x8000 != 0 {
		return -f
	}
	return f
}

// shortest returns the decimal with the fewest places that is closer to the value of bits than to
// its two neighbours.
func (h halfFormat) shortest(bits uint64) float64 {
	const maxPlaces = 45 // the smallest bfloat16 is about 1e-40
	f := h.value(bits)
	if f == math.Trunc(f) {
		return f
	}
	below, above := h.value(bits-1), h.value(bits+1)
	for places := 1; places <= maxPlaces; places++ {
		scale := math.Pow10(places)
		x := math.Round(f*scale) / scale
		if math.Abs(x-f) < min(math.Abs(x-below), math.Abs(x-above)) {
			return x
		}
	}
	return f
}
