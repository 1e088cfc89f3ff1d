package gate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"unicode/utf16"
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

	// unicodeEscapeLen is the length of a JSON escape such as \u00e9.
	unicodeEscapeLen = len(`\u0000`)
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
	// Package json would silently replace both with U+FFFD, and so store something else than was meant.
	if !utf8.Valid(r.Payload) || hasLoneSurrogate(r.Payload) {
		return value, api.Errorf(api.Usage, "read request: the JSON has text that is not UTF-8").
			Advise("convert the text, or send the bytes of a value as value_base64")
	}

	if err := r.reserveDecoded(); err != nil {
		return value, err
	}
	decoder := json.NewDecoder(bytes.NewReader(r.Payload))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&value); err != nil {
		return value, api.Errorf(api.Usage, "read request: %s", describeJSONError(err))
	}
	var second json.RawMessage
	if err := decoder.Decode(&second); !errors.Is(err, io.EOF) {
		return value, api.Errorf(api.Usage, "read request: the body continues after its JSON document")
	}
	return value, nil
}

// hasLoneSurrogate reports whether JSON text escapes one half of a UTF-16 surrogate pair without the other.
func hasLoneSurrogate(text []byte) bool {
	for {
		backslash := bytes.IndexByte(text, '\\')
		if backslash < 0 {
			return false
		}
		text = text[backslash:]

		first := leadingUnicodeEscape(text)
		if !utf16.IsSurrogate(first) {
			// The escaped character is skipped too, because it may be another backslash.
			text = text[min(2, len(text)):]
			continue
		}
		second := leadingUnicodeEscape(text[unicodeEscapeLen:])
		if utf16.DecodeRune(first, second) == utf8.RuneError {
			return true
		}
		text = text[2*unicodeEscapeLen:]
	}
}

// leadingUnicodeEscape returns the code unit of the \uXXXX escape at the start of text, or 0 if there is none.
func leadingUnicodeEscape(text []byte) rune {
	if len(text) < unicodeEscapeLen || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0
	}
	unit, err := strconv.ParseUint(string(text[2:unicodeEscapeLen]), 16, 16)
	if err != nil {
		return 0
	}
	return rune(unit)
}

// describeJSONError explains a decoding error in terms of JSON, without the names of Go types.
func describeJSONError(err error) string {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "the JSON is empty or ends too early"
	}
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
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
