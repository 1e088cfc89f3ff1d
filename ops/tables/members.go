package tables

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// EditMembers is the Operation that adds recipients to one alias and removes others, and keeps the rest as it is written. If the
// alias has a temporary value, both values change, so that the change neither waits for its end nor ends with it.
type EditMembers struct {
	Table  string
	Key    []byte // already folded
	Add    []string
	Remove []string
}

// Targets implements Operation.
func (op *EditMembers) Targets() []Target {
	return []Target{{Table: op.Table, Key: append([]byte{}, op.Key...)}}
}

func (op *EditMembers) request() Request {
	return Request{isSmall: true}
}

// validate checks the addresses and strips their angle brackets.
func (op *EditMembers) validate() error {
	if len(op.Add)+len(op.Remove) == 0 {
		return invalidf("specify an address to add or to remove")
	}
	for _, addresses := range [][]string{op.Add, op.Remove} {
		for i := range addresses {
			address, err := parseAddress(addresses[i])
			if err != nil {
				return err
			}
			addresses[i] = address
		}
	}
	return nil
}

func (op *EditMembers) plan(p *Plan) error {
	table := p.Peek(op.Table)
	if table == nil {
		return noTableError(op.Table)
	}
	if dict.IsPattern(table.Type) {
		return readOnlyError(op.Table)
	}
	before := table.Item(op.Key)
	after := before
	for _, layer := range []*dict.Layer{&after.Permanent, &after.Temporary} {
		if layer.Value == nil {
			continue
		}
		value, err := op.edited(string(layer.Value))
		if err != nil {
			return fmt.Errorf("table %s, key %.200q: %w", op.Table, op.Key, err)
		}
		layer.Value = value
		p.result.Found = true
	}
	p.result.Tag = fsm.TagOf(after)
	p.addEdit(op.Table, slices.Values([]fsm.Change{fsm.NewChange(op.Key, before, after)}))
	return nil
}

func (op *EditMembers) edited(list string) ([]byte, error) {
	if dict.IsActionOrTransport(list) {
		return nil, invalidf("the value is an access action or a transport, not a list of recipients")
	}
	for _, address := range op.Remove {
		list = dict.ReplaceRecipient(list, address, "")
	}
	members := dict.BareRecipients(list)
	for _, address := range op.Add {
		bare := dict.BareRecipients(address)[0]
		if slices.Contains(members, bare) {
			continue
		}
		if list != "" {
			list += ", "
		}
		list += address
		members = append(members, bare)
	}
	if list == "" {
		return nil, invalidf("no recipient would be left; delete the entry or its temporary value instead")
	}
	return []byte(list), dict.CheckEntry(op.Key, []byte(list))
}
