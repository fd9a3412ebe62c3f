package json

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"
)

var cborDocuments = map[string]string{
	"a2 6161 83f4f5f6 6122 a0":         `{"a":[false,true,null],"\"":{}}`,
	"84 17 1818 190100 20":             `[23,24,256,-1]`,
	"1b ffffffffffffffff":              `18446744073709551615`,
	"3b 7fffffffffffffff":              `-9223372036854775808`,
	"63 c3a4 0a":                       `"ä\n"`,
	"84 f94000 f9b4cd f90001 f97c00":   `[2.0,-0.300048828125,5.960464477539063e-8,null]`,
	"82 fa3fc00000 fb3fb999999999999a": `[1.5,0.1]`,
	"d840 42 01ff":                     `[1,255]`,
	"d845 42 feff":                     `[65534]`,
	"d846 44 feffffff":                 `[4294967294]`,
	"d847 48 feffffffffffffff":         `[18446744073709551614]`,
	"d848 42 01ff":                     `[1,-1]`,
	"d84d 42 feff":                     `[-2]`,
	"d84e 44 feffffff":                 `[-2]`,
	"d84f 48 feffffffffffffff":         `[-2]`,
	"d854 48 cd34 66ae 003c 0000":      `[0.3,-0.1,1.0,0.0]`,
	"d855 44 9a99993e":                 `[0.3]`,
	"d856 48 9a9999999999b93f":         `[0.1]`,
	"da00010000 44 9a3e 2040":          `[0.3,2.5]`,
}

func fromHex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestFromCBOR(t *testing.T) {
	for in, want := range cborDocuments {
		cbor := fromHex(t, in)
		if got, err := FromCBOR(cbor, len(want)); err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v; want %s", in, got, err, want)
		}
		if _, err := FromCBOR(cbor, len(want)-1); !errors.Is(err, ErrTooLong) {
			t.Errorf("%s above the limit: %v", in, err)
		}
		for n := range cbor {
			if _, err := FromCBOR(cbor[:n], 1000); !errors.Is(err, ErrCBOR) {
				t.Errorf("%s truncated to %d bytes: %v", in, n, err)
			}
		}
	}
}

func TestFromCBORRejectsInvalidInput(t *testing.T) {
	for name, in := range map[string]string{
		"trailing byte":     "00 00",
		"integer as a name": "a1 00 00",
		"invalid UTF-8":     "61 ff",
		"byte string":       "41 00",
		"huge array":        "9b ffffffffffffffff",
		"integer too small": "3b 8000000000000000",
		"unknown tag":       "c1 40",
		"partial element":   "d845 41 00",
		"too deep":          strings.Repeat("81", MaxDepth) + "80",
	} {
		if got, err := FromCBOR(fromHex(t, in), 1000); err == nil {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func FuzzFromCBOR(f *testing.F) {
	for in := range cborDocuments {
		f.Add(fromHex(f, in))
	}
	f.Fuzz(func(t *testing.T, cbor []byte) {
		if text, err := FromCBOR(cbor, 1<<16); err == nil {
			if _, err := Compact(nil, text); err != nil {
				t.Errorf("%s is not JSON: %v", text, err)
			}
		}
	})
}
