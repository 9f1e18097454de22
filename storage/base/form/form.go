package form

import (
	"errors"
	"math"
	"net/http"
)

// Parse fills r.Form from the URL, and from a body that is URL-encoded or multipart. It keeps the whole body in memory, so the
// route must have a limit for it.
func Parse(r *http.Request) error {
	if err := r.ParseForm(); err != nil {
		return err
	}

	err := r.ParseMultipartForm(math.MaxInt64) //nolint:forbidigo // No part can exceed this limit, so none goes to a file.
	if errors.Is(err, http.ErrNotMultipart) {
		return nil
	}
	return err
}
