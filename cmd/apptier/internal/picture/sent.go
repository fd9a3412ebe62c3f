package picture

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	_ "image/png" // one of the two formats that may be sent
	"strconv"

	"golang.org/x/image/draw"
)

// Bounds of what may be sent. A file of a few bytes can say that it has a billion pixels, so these are
// looked at before any is decoded.
const (
	MostBytes  = 12 << 20
	MostPixels = 25_000_000
	LeastSide  = 200
)

// Errors of Check.
var (
	ErrFormat = errors.New("the file is not a JPEG or PNG image")
	ErrPixels = fmt.Errorf("the image exceeds the limit of %d megapixels", MostPixels/1_000_000)
	ErrSmall  = fmt.Errorf("the image must be at least %d pixels wide and high", LeastSide)
)

// Check reads the head of a picture that was sent, and says why it is not taken.
func Check(b []byte) error {
	c, format, err := image.DecodeConfig(bytes.NewReader(b))
	switch {
	case err != nil || format != "jpeg" && format != "png":
		return ErrFormat
	case c.Width < LeastSide || c.Height < LeastSide:
		return ErrSmall
	case c.Width > MostPixels/c.Height:
		return ErrPixels
	}
	return nil
}

// Edit is what a photographer wants done to a picture.
type Edit struct {
	Crop    string // a name of Crops
	Sharpen int    // 0 to 3
	Blur    int    // 0 to 3
}

// Crops are the shapes that a picture can be cut to, by width and height.
var Crops = map[string]image.Point{"": {}, "square": {1, 1}, "3:2": {3, 2}, "16:9": {16, 9}, "4:5": {4, 5}}

// ParseEdit reads an Edit as String writes it, or as a form has its parts.
func ParseEdit(crop, sharpen, blur string) (e Edit, err error) {
	s, errS := strconv.Atoi("0" + sharpen)
	b, errB := strconv.Atoi("0" + blur)
	if _, known := Crops[crop]; !known {
		return e, fmt.Errorf("unknown crop format %q", crop)
	}
	if errS != nil || s > 3 {
		return e, fmt.Errorf("invalid sharpen level %q; use 0 to 3", sharpen)
	}
	if errB != nil || b > 3 {
		return e, fmt.Errorf("invalid blur level %q; use 0 to 3", blur)
	}
	return Edit{crop, s, b}, nil
}

// Develop decodes a picture that Check has passed, turns it as its camera was held, and crops,
// sharpens and blurs it. It is at most so wide and high.
func Develop(b []byte, e Edit, most int) (*image.RGBA, error) {
	if err := Check(b); err != nil {
		return nil, err
	}
	img, _, err := image.Decode(bytes.NewReader(b))
	if err != nil {
		return nil, fmt.Errorf("cannot decode the image: %w", err)
	}
	// What is cut off and turned is cheaper to do on the smaller picture. Twice the size leaves
	// enough for every crop.
	small := turn(fit(img, 2*most), orientation(b))
	small = fit(cut(small, Crops[e.Crop]), most)
	if e.Blur > 0 {
		small = blur(small, e.Blur*small.Rect.Dx()/400+1)
	}
	if e.Sharpen > 0 {
		sharpen(small, e.Sharpen)
	}
	return small, nil
}

// Scale returns a picture at a width and height. It is halved as long as that leaves enough, so that each pixel
// counts, and without the working memory of better filters: many times the picture's.
func Scale(img image.Image, w, h int) *image.RGBA {
	for img.Bounds().Dx() >= 2*w && img.Bounds().Dy() >= 2*h && w > 0 && h > 0 {
		img = resize(img, img.Bounds().Dx()/2, img.Bounds().Dy()/2)
	}
	return resize(img, w, h)
}

func resize(img image.Image, w, h int) *image.RGBA {
	to := image.NewRGBA(image.Rect(0, 0, w, h))
	draw.Draw(to, to.Rect, image.NewUniform(color.White), image.Point{}, draw.Src) // below what is transparent
	draw.ApproxBiLinear.Scale(to, to.Rect, img, img.Bounds(), draw.Over, nil)
	return to
}

// fit scales a picture down to be at most so wide and high.
func fit(img image.Image, most int) *image.RGBA {
	w, h := img.Bounds().Dx(), img.Bounds().Dy()
	if long := max(w, h); long > most {
		w, h = max(1, w*most/long), max(1, h*most/long)
	}
	return Scale(img, w, h)
}

// cut returns the middle of a picture in a shape.
func cut(img *image.RGBA, shape image.Point) image.Image {
	w, h := img.Rect.Dx(), img.Rect.Dy()
	switch {
	case shape == image.Point{}:
		return img
	case w*shape.Y > h*shape.X:
		w = max(1, h*shape.X/shape.Y)
	default:
		h = max(1, w*shape.Y/shape.X)
	}
	x, y := (img.Rect.Dx()-w)/2, (img.Rect.Dy()-h)/2
	return img.SubImage(image.Rect(x, y, x+w, y+h))
}

// blur returns a picture seen out of focus by so many pixels: three times the mean of neighbours, which
// comes near to a Gaussian.
func blur(img *image.RGBA, radius int) *image.RGBA {
	for range 3 {
		img = means(means(img, radius), radius) // each also swaps rows and columns
	}
	return img
}

// means replaces each pixel by the mean of those beside it in its row, and gives rows as columns. Of pictures
// without transparent parts.
func means(img *image.RGBA, radius int) *image.RGBA {
	w, h := img.Rect.Dx(), img.Rect.Dy()
	to := image.NewRGBA(image.Rect(0, 0, h, w))
	n := uint32(2*radius + 1)
	part := 1<<16/n + 1 // a multiplication is faster than a division
	for y := range h {
		row := img.Pix[y*img.Stride:][:4*w]
		at := func(x int) []byte { return row[4*min(max(x, 0), w-1):][:4] }
		var sum [3]uint32
		for x := -radius; x <= radius; x++ {
			for c, v := range at(x)[:3] {
				sum[c] += uint32(v)
			}
		}
		for x := range w {
			p, enters, leaves := to.Pix[x*to.Stride+4*y:][:4], at(x+radius+1), at(x-radius)
			for c := range sum {
				p[c] = uint8((sum[c] + n/2) * part >> 16)
				sum[c] += uint32(enters[c]) - uint32(leaves[c])
			}
			p[3] = 255
		}
	}
	return to
}

// sharpen adds to each pixel how much it differs from those around it, so many halves of that.
func sharpen(img *image.RGBA, halves int) {
	soft := blur(img, 1)
	for i, v := range img.Pix {
		img.Pix[i] = uint8(min(max(int(v)+halves*(int(v)-int(soft.Pix[i]))/2, 0), 255))
	}
}

// Encode makes the file that is served.
func Encode(img image.Image) ([]byte, error) {
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, &jpeg.Options{Quality: 84}); err != nil {
		return nil, fmt.Errorf("cannot encode the image as JPEG: %w", err)
	}
	return b.Bytes(), nil
}
