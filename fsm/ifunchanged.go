package fsm

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
)

// IfUnchanged applies another command only if some tables still have the versions that the sender
// has read. Otherwise nothing changes, the status is VersionMismatch, and Result.Text names a table.
//
// It makes a decision atomic with the change that it allows, whichever tables the decision was based on.
type IfUnchanged struct {
	Versions map[string]uint64 // by table name; 0 means that the table must not exist
	Then     Nested
}

func (c *IfUnchanged) apply(b *batch) Result {
	// The names are sorted so that all nodes report the same table.
	for _, name := range slices.Sorted(maps.Keys(c.Versions)) {
		var version uint64
		if table := b.table(name); table != nil {
			version = table.Version
		}
		if version != c.Versions[name] {
			return Result{Status: VersionMismatch, Text: name}
		}
	}
	if c.Then.Body == nil {
		return Result{}
	}
	return c.Then.Body.apply(b)
}

// Nested is a Body inside another one. Its JSON is the encoded command in base64, so a node that
// does not understand the inner command fails to decode the outer one too.
type Nested struct {
	Body Body
}

// MarshalJSON implements json.Marshaler.
func (n Nested) MarshalJSON() ([]byte, error) {
	if n.Body == nil {
		return json.Marshal(nil)
	}
	return json.Marshal(EncodeCommand(&Command{Body: n.Body}))
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *Nested) UnmarshalJSON(text []byte) error {
	var encoded []byte
	if err := json.Unmarshal(text, &encoded); err != nil {
		return err
	}
	if encoded == nil {
		return nil
	}
	command, err := DecodeCommand(encoded)
	if err != nil {
		return err
	}
	if _, ok := command.Body.(*IfUnchanged); ok {
		return errors.New("conditions cannot be nested")
	}
	n.Body = command.Body
	return nil
}
