package envelope

import (
	"encoding/json"
	"net/http"
)

// The values of the field status.
const (
	StatusSuccess = "success"
	StatusError   = "error"
)

// Of is an envelope whose data has the type T. Clients decode responses into it.
type Of[T any] struct {
	Status    string   `json:"status"`
	Data      T        `json:"data,omitempty"`
	ErrorType string   `json:"errorType,omitempty"`
	Error     string   `json:"error,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
	Infos     []string `json:"infos,omitempty"`
}

// Response is the envelope that a handler sends. A failure may have data too, if a part of the request has succeeded.
type Response = Of[any]

// Success returns the envelope of a request that has succeeded. The data may be nil.
func Success(data any, warnings ...string) Response {
	return Response{Status: StatusSuccess, Data: data, Warnings: warnings}
}

// Failure returns the envelope of a request that has failed.
func Failure(errorType, text string) Response {
	return Response{Status: StatusError, ErrorType: errorType, Error: text}
}

// Sorted returns the fields in a form that is encoded in alphabetical order. A success has the field data even if that is null.
func Sorted(r Response) map[string]any {
	fields := map[string]any{"status": r.Status}
	if r.Status == StatusSuccess || r.Data != nil {
		fields["data"] = r.Data
	}
	if r.Status == StatusError {
		fields["errorType"] = r.ErrorType
		fields["error"] = r.Error
	}
	if len(r.Warnings) > 0 {
		fields["warnings"] = r.Warnings
	}
	if len(r.Infos) > 0 {
		fields["infos"] = r.Infos
	}
	return fields
}

// DataLast returns the fields in a form that is encoded with the data at the end.
func DataLast(r Response) any {
	// The outer field hides the embedded one of the same name.
	return struct {
		Response
		Data any `json:"data"`
	}{r, r.Data}
}

// Respond sends a success with the status 200.
func Respond(w http.ResponseWriter, data any, warnings ...string) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	Write(w, http.StatusOK, Success(data, warnings...))
}

// Refuse sends a failure.
func Refuse(w http.ResponseWriter, status int, errorType string, err error) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	Write(w, status, Failure(errorType, err.Error()))
}

// Write sends a body as one line of JSON. It sets no header but Content-Type.
func Write(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // An error means that the client has closed the connection.
}
