package ops

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// readBody reads the body of a request that is no stream.
func (c *call) readBody() (err error) {
	c.body, err = io.ReadAll(http.MaxBytesReader(c.w, c.Body, maxBody))
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return Errorf(Usage, "read request: the body is too large: it may have at most %d bytes", large.Limit).
			Advise("nothing was changed; send less at a time")
	} else if err != nil {
		return Errorf(Usage, "read request: %v", err)
	}
	return nil
}

// decode reads the JSON in the body.
func (c *call) decode(into any) error {
	if !utf8.Valid(c.body) || hasLoneSurrogate(c.body) { // package json would put U+FFFD in the place of both
		return Errorf(Usage, "read request: the JSON has text that is not UTF-8").
			Advise("convert the text, or send the bytes of a value as value_base64")
	}
	in := json.NewDecoder(bytes.NewReader(c.body))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		return Errorf(Usage, "read request: %s", describeJSONError(err))
	}
	if in.Decode(new(json.RawMessage)) == nil {
		return Errorf(Usage, "read request: the body has more than one JSON document")
	}
	return nil
}

// hasLoneSurrogate reports whether JSON has the escape of one half of a UTF-16 pair without the other half.
func hasLoneSurrogate(text []byte) bool {
	escaped := func(at int) rune {
		if at+6 > len(text) || text[at] != '\\' || text[at+1] != 'u' {
			return 0
		}
		r, _ := strconv.ParseUint(string(text[at+2:at+6]), 16, 16)
		return rune(r)
	}
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			continue
		}
		if first := escaped(i); utf16.IsSurrogate(first) {
			if i += 6; utf16.DecodeRune(first, escaped(i)) == utf8.RuneError {
				return true
			}
		}
		i++ // the escaped character may be a backslash
	}
	return false
}

// jsonTypes has the words for Go's types, except for numbers.
var jsonTypes = map[reflect.Kind]string{reflect.String: "a string", reflect.Bool: "true or false", reflect.Slice: "an array",
	reflect.Struct: "an object", reflect.Map: "an object"}

// describeJSONError says what is wrong with a body, without the names of Go's types.
func describeJSONError(err error) string {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return "the JSON is empty or ends too early"
	}
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return strings.TrimPrefix(err.Error(), "json: ")
	}
	where, want := "the body", cmp.Or(jsonTypes[wrong.Type.Kind()], "a whole number")
	if wrong.Field != "" { // the path has the names of embedded types
		where = "the field " + wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:]
	}
	return where + " has a JSON " + wrong.Value + " in the place of " + want
}
