// Package estimate reconstructs samples that downsampling has dropped, so that code which only knows samples can read
// downsampled data, and says when a result is then an estimate.
//
// Downsampling keeps the first and the last sample of each window. Between the two lies a gap, in which the dropped
// samples are assumed to be evenly spaced:
//
//	window    (                    ](                    ]
//	kept        ●                 ●   ●                 ●
//	dropped       ○ ○ ○ ○ ○ ○ ○ ○       ○ ○ ○ ○ ○ ○ ○ ○
//	Fill                ◐                    ◐               only those that a step needs
//
// Fill takes the chunks of a series and the way in which a selector reads them (Use), and adds chunks with the needed
// samples. So a series is present throughout its windows, the lookback stays that of raw samples, and a step depends
// neither on the other steps nor on the range of its query. The cost follows the number of steps, not that of the
// dropped samples, unless a function needs them all.
//
// For floats, the window has the number of samples and their aggregates (floats.go). For native histograms it has
// neither: their interval is the distance between the last histogram of one window and the first of the next
// (histograms.go). A result is exact only if no step can have seen a dropped sample.
//
// Package eval computes most functions of floats from the windows themselves, which is exact for whole windows. It
// uses this package for instant selectors, native histograms, and counters with frequent resets (drops.go). For
// rates of histograms it only counts most of the dropped ones (dropped.go).
//
// Clients of remote read get no estimates, but the last sample of each window (last.go).
package estimate
