package browser

import (
	"bytes"
	"cmp"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The sizes of the tour's windows, in pixels.
const (
	wide, wideHeight = 1440, 900
	telephoneHeight  = 844
	maxPictureHeight = 3000
)

// inspect checks that the view fits a wide window and a phone. If flags ask for it, it also runs axe-core and takes screenshots of the
// whole view, at both widths and in both themes.
func (w *tab) inspect(name string) {
	w.t.Helper()
	for _, size := range [][2]int64{{wide, wideHeight}, {telephone, telephoneHeight}} {
		w.resize(size[0], size[1])
		w.painted()
		w.until("document.documentElement.scrollWidth <= innerWidth") // Graphs are resized a moment later.
		if !*tourAxe && *screenshots == "" {
			continue
		}
		height, err := strconv.ParseInt(w.eval("document.documentElement.scrollHeight"), 10, 64)
		require.NoError(w.t, err)
		w.resize(size[0], min(height, maxPictureHeight)) // Panels and rows are only drawn while they are in the window.
		for _, scheme := range []string{"light", "dark"} {
			call(w, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
				{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: "reduce"},
			}})
			w.settled()
			variant := fmt.Sprintf("%s-%d-%s", name, size[0], scheme)
			w.picture(variant)
			if *tourAxe && (size[0] == wide || scheme == "light") { // Colours don't depend on the width.
				assert.Empty(w.t, w.violations(), "axe-core on %s", variant)
			}
		}
		call(w, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	}
}

// violations describes the serious and critical faults of accessibility that axe-core finds.
func (w *tab) violations() string {
	w.t.Helper()
	if w.eval("'axe' in window") != "true" {
		script, err := os.ReadFile("../node_modules/axe-core/axe.min.js")
		require.NoError(w.t, err, "`make page` installs axe-core")
		w.await(string(script) + "\n;done()")
	}
	w.await(`
axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) => {
  window.violations = violations.filter((v) => ['serious', 'critical'].includes(v.impact)).map((v) =>
    v.id + ', ' + v.nodes.length + ' times: ' + v.nodes.slice(0, 3).map((n) => '\n  ' + n.html.slice(0, 200) + '\n    ' + n.failureSummary.replace(/\s+/g, ' ')).join(''))
}, (e) => (window.violations = [e])).then(done)`)
	return w.eval("violations.join('\\n')")
}

// illustrate writes a picture for the manual. It has a palette, which makes the file about a third as large.
func (w *tab) illustrate(name string) {
	w.t.Helper()
	w.eval("document.activeElement.blur()")
	bottom, err := strconv.ParseInt(w.eval("Math.ceil(document.querySelector('main').getBoundingClientRect().bottom)"), 10, 64)
	require.NoError(w.t, err)
	w.settled()
	shot, err := ask(w, chromedp.CaptureScreenshot())
	require.NoError(w.t, err)
	full, err := png.Decode(bytes.NewReader(shot))
	require.NoError(w.t, err)
	small := image.NewPaletted(image.Rect(0, 0, wide, int(min(bottom, wideHeight))), commonColours(full))
	draw.Draw(small, small.Rect, full, image.Point{}, draw.Src)
	var file bytes.Buffer
	require.NoError(w.t, (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&file, small))
	require.NoError(w.t, os.MkdirAll(*tourPictures, 0o755))
	require.NoError(w.t, os.WriteFile(filepath.Join(*tourPictures, name+".png"), file.Bytes(), 0o644))
}

// commonColours returns the most frequent colours of a picture. Rare ones are left out if the palette has a similar one.
func commonColours(picture image.Image) (palette color.Palette) {
	counts := map[color.RGBA]int{}
	for y := range picture.Bounds().Dy() {
		for x := range picture.Bounds().Dx() {
			counts[color.RGBAModel.Convert(picture.At(x, y)).(color.RGBA)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(counts), func(a, b color.RGBA) int { return cmp.Compare(counts[b], counts[a]) })
	for tolerance := 6; palette == nil || len(palette) > 256; tolerance += 2 {
		near := func(a, b uint8) bool { return int(max(a, b)-min(a, b)) < tolerance }
		palette = nil
		for _, c := range colours {
			if counts[c] > 2000 && len(palette) < 64 || !slices.ContainsFunc(palette, func(known color.Color) bool {
				k := known.(color.RGBA)
				return near(k.R, c.R) && near(k.G, c.G) && near(k.B, c.B)
			}) {
				palette = append(palette, c)
			}
		}
	}
	return palette
}
