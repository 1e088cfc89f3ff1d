package wire_test

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"postraft/proxy/internal/wire"
)

// encoded replaces each bar with a NUL.
func encoded(text string) []byte {
	return []byte(strings.ReplaceAll(text, "|", "\x00"))
}

// TestCut ensures that a list ends only at an empty name, and not at an empty value.
func TestCut(t *testing.T) {
	first := encoded("status|1|value|||")
	for size := range len(first) {
		if list, rest := wire.Cut(first[:size]); list != nil || len(rest) != size {
			t.Errorf("%q was cut into %q and %q", first[:size], list, rest)
		}
	}
	if list, rest := wire.Cut(encoded("status|1|value|||next")); !bytes.Equal(list, first) || string(rest) != "next" {
		t.Errorf("got %q and %q", list, rest)
	}
}

// TestRequest_Valid ensures that each request of each version is encoded as it was received, and gets a reply of the right form.
func TestRequest_Valid(t *testing.T) {
	for text, wantReply := range map[string]string{
		"request|open|table|t|flags|64||":                                  "status|0|flags|80||",
		"request|lookup|table|t|flags|16|key|k||":                          "status|0|value|V||",
		"request|update|table|t|flags|16|key|k|value|||":                   "status|0||",
		"request|delete|table|t|flags|16|key|k||":                          "status|0||",
		"request|sequence|table|t|flags|16|function|1||":                   "status|0|key|K|value|V||",
		"request|open|table|t|instance_flags|64||":                         "status|0|flags|80||",
		"request|lookup|table|t|instance_flags|64|flags|16|key|k||":        "status|0|flags|16|value|V||",
		"request|update|table|t|instance_flags|64|flags|16|key|k|value|||": "status|0|flags|400||",
		"request|delete|table|t|instance_flags|64|flags|16|key|k||":        "status|0|flags|272||",
		"request|sequence|table|t|instance_flags|64|flags|16|function|0||": "status|0|flags|16|key|K|value|V||",
	} {
		for _, assumed := range []wire.Version{wire.Before311, wire.Since311} {
			request, err := wire.ParseRequest(encoded(text), assumed)
			if got := request.Append(nil); err != nil || !bytes.Equal(got, encoded(text)) {
				t.Errorf("%s was parsed as %q, %v", text, got, err)
			}
			reply := wire.Reply{Status: wire.OK, Flags: 80, Key: []byte("K"), Value: []byte("V")}
			if got := reply.Append(nil, &request); !bytes.Equal(got, encoded(wantReply)) {
				t.Errorf("%s gets %q, want %s", text, got, wantReply)
			}
			parsed := wire.ParseReply(encoded(wantReply), request.Op)
			parsed.Raw = nil
			if got := parsed.Append(nil, &request); !bytes.Equal(got, encoded(wantReply)) {
				t.Errorf("%s was parsed as %q", wantReply, got)
			}
		}
	}
}

// TestRequest_Invalid ensures that each kind of damage has its error, and that a reply uses the version that the request shows.
func TestRequest_Invalid(t *testing.T) {
	for text, want := range map[string]struct {
		err   error
		reply string
	}{
		"|":                              {err: wire.ErrNotRequest, reply: "status|3||"},
		"requests|open||":                {err: wire.ErrNotRequest, reply: "status|3||"},
		"request|unknown||":              {err: wire.ErrUnknownRequest, reply: "status|3||"},
		"request|lookup|flags|0|key|k||": {err: wire.ErrMalformedRequest, reply: "status|3|flags|0|value|||"},
		"request|lookup|table|t|flags|-1|key|k||":       {err: wire.ErrMalformedRequest, reply: "status|3|value|||"},
		"request|open|table|t|flags|||":                 {err: wire.ErrMalformedRequest, reply: "status|3|flags|0||"},
		"request|update|table|t|flags|0|key|k||":        {err: wire.ErrMalformedRequest, reply: "status|3||"},
		"request|sequence|table|t|flags|0|function|2||": {err: wire.ErrMalformedRequest, reply: "status|3|key||value|||"},
	} {
		request, err := wire.ParseRequest(encoded(text), wire.Since311)
		reply := wire.Reply{Status: wire.Bad}
		if got := reply.Append(nil, &request); !errors.Is(err, want.err) || !bytes.Equal(got, encoded(want.reply)) {
			t.Errorf("%s: got %v and %q, want %v and %s", text, err, got, want.err, want.reply)
		}
	}
}

// TestReply_Malformed ensures that a damaged reply never passes for an answer.
func TestReply_Malformed(t *testing.T) {
	for _, text := range []string{"", "|", "status|1||", "status||value|||", "status|x|value|||", "value||status|1||"} {
		if reply := wire.ParseReply(encoded(text), wire.Lookup); reply.Status != wire.Bad {
			t.Errorf("%q has the status %d", text, reply.Status)
		}
	}
}

// FuzzList ensures that a parsed request survives encoding, and that an Outline ends where the list does, however the data is split.
func FuzzList(f *testing.F) {
	f.Add(encoded("request|update|table|t|flags|1|key||value|"+strings.Repeat("v", 9000)+"||next"), uint(30))
	f.Add(encoded("request|open|table|t|instance_flags|1|"+strings.Repeat("a|b|", 3000)+"|"), uint(7))
	f.Fuzz(func(t *testing.T, data []byte, split uint) {
		list, wantRest := wire.Cut(data)
		if list == nil {
			return
		}
		split %= uint(len(list))
		var outline wire.Outline
		early, _ := outline.Add(data[:split])
		short, rest := outline.Add(data[split:])
		if whole, _ := wire.Cut(short); early != nil || len(whole) != len(short) || len(short) > 5000 || !bytes.Equal(rest, wantRest) {
			t.Errorf("the outline is %q, followed by %q", short, rest)
		}

		request, err := wire.ParseRequest(list, wire.Before311)
		if err != nil {
			return
		}
		again, err := wire.ParseRequest(request.Append(nil), wire.Since311)
		again.Raw = request.Raw
		if err != nil || !reflect.DeepEqual(again, request) {
			t.Errorf("%+v has become %+v, %v", request, again, err)
		}
	})
}
