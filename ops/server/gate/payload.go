package gate

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"unicode/utf8"

	"postraft/dict"
	"postraft/ops/api"
)

const (
	// MaxPayload limits a body that is not streamed. The JSON of the largest entry fits: a byte can take
	// six characters as an escape, and two more in the base64 copy.
	MaxPayload = 8*(dict.MaxValueLen+dict.MaxKeyLen) + 4096

	// maxDiscardedBody is the size up to which an unread body is discarded to keep a connection open.
	maxDiscardedBody = 64 << 10
)

func (r *Request) readPayload() error {
	payload, err := io.ReadAll(http.MaxBytesReader(r.Writer, r.Body, MaxPayload))
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return api.Errorf(api.Usage, "read request: the body is too large: the limit is %d bytes", tooLarge.Limit).
			AdviseUnchanged("send a smaller request")
	}
	if err != nil {
		return api.Errorf(api.Usage, "read request: %v", err)
	}
	r.Payload = payload
	return nil
}

// CanKeepAlive reports whether the connection can be reused after an error reply. Package http must then
// read the rest of the body before it replies, which is only acceptable if that rest is short and already
// on its way.
func (r *Request) CanKeepAlive() bool {
	if r.timeLimit != nil && r.timeLimit.lastReadErr != nil {
		return r.timeLimit.lastReadErr == io.EOF
	}
	isShort := r.ContentLength >= 0 && r.ContentLength <= maxDiscardedBody
	return isShort && r.Header.Get("Expect") == ""
}

// DecodeJSON decodes the payload of a request as a T. It is strict: unknown fields, a second document and
// text that is not valid Unicode are errors of the kind api.Usage.
func DecodeJSON[T any](r *Request) (T, error) {
	var value T
	if err := r.reserveDecoded(); err != nil {
		return value, err
	}
	err := json.Unmarshal(r.Payload, &value,
		jsonv1.DefaultOptionsV1(),        // Clients may rely on these rules, such as that the case of a name does not matter.
		jsontext.AllowInvalidUTF8(false), // Replacing such text with U+FFFD would store something else than was meant.
		json.RejectUnknownMembers(true),
	)
	if err != nil {
		return value, payloadError(r.Payload, err)
	}
	return value, nil
}

// payloadError returns the error for a payload that has failed to decode with err. All errors of the syntax have the same type, so it
// reads the payload again to tell them apart.
func payloadError(payload jsontext.Value, err error) error {
	allowDuplicates := jsontext.AllowDuplicateNames(true)
	decoder := jsontext.NewDecoder(bytes.NewReader(payload), allowDuplicates, jsontext.AllowInvalidUTF8(true))
	document, readErr := decoder.ReadValue()

	// The decoder has accepted everything that IsValid checks, except for escapes that are one half of a UTF-16 surrogate pair.
	hasBadEscape := readErr == nil && !document.IsValid(allowDuplicates)
	switch {
	case !utf8.Valid(payload) || hasBadEscape:
		return api.Errorf(api.Usage, "read request: the JSON has text that is not UTF-8").
			Advise("convert the text, or send the bytes of a value as value_base64")
	case errors.Is(readErr, io.EOF) || errors.Is(readErr, io.ErrUnexpectedEOF):
		return api.Errorf(api.Usage, "read request: the JSON is empty or ends too early")
	case readErr == nil && !payload.IsValid(allowDuplicates):
		return api.Errorf(api.Usage, "read request: the body continues after its JSON document")
	default:
		return api.Errorf(api.Usage, "read request: %s", describeJSONError(err))
	}
}

// describeJSONError explains a decoding error in terms of JSON, without the names of Go types.
func describeJSONError(err error) string {
	mismatch, ok := errors.AsType[*jsonv1.UnmarshalTypeError](err)
	if !ok {
		return err.Error()
	}
	location := "the body"
	if mismatch.Field != "" {
		location = "the field " + mismatch.Field
	}
	return fmt.Sprintf("%s has a JSON %s instead of %s", location, mismatch.Value, describeJSONType(mismatch.Type))
}

// describeJSONType names the JSON values that decode into a Go type.
func describeJSONType(typ reflect.Type) string {
	switch typ.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "an array"
	case reflect.Struct, reflect.Map:
		return "an object"
	default:
		return "a whole number"
	}
}
