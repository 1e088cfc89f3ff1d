package proxy

import (
	"context"
	"errors"
	"fmt"

	"postraft/dict"
	"postraft/proxy/postcmd"
)

var (
	errStockReply   = errors.New("the reply of the stock service is malformed")
	errStockRefusal = errors.New("the stock service refuses the table")
)

// Lookup asks the service for a key, as a daemon of this version of Postfix does. It returns dict.ErrRetry if the service says
// that the table has failed. flags are added to those of an address table. The key must have no NUL.
//
// A failed lookup can make the process avoid the table's server, so the service should not be one that answers Postfix.
func (s *Stock) Lookup(ctx context.Context, mailVersion, table, key string,
	flags dict.Flags) (value string, found bool, err error) {
	const lock = 1 << 6 // DICT_FLAG_LOCK
	flags |= lock | dict.FoldFix | dict.UTF8Request
	request := appendBytes(appendBytes(nil, "request", []byte("lookup")), "table", []byte(table))
	if postcmd.AtLeast(mailVersion, 3, 11) {
		request = appendUint(request, "instance_flags", uint32(flags))

		// The flags of a request replace those of the table. Without its own, a table would not even fold the key.
		flags, err = s.tableFlags(ctx, table, flags)
		if err != nil {
			return "", false, err
		}
	}
	reply, err := s.Forward(ctx, nil, appendEnd(appendBytes(appendUint(request, "flags", uint32(flags)), "key", []byte(key))))
	if err != nil {
		return "", false, err
	}
	var l attrList
	l.parse(reply)
	code, ok := parseUint(l.attrs[0].value)
	if !ok || !l.has(0, "status") || !l.has(l.count-1, "value") {
		return "", false, errStockReply
	}
	switch status(code) {
	case statusOK, statusNoKey:
		return string(l.attrs[l.count-1].value), status(code) == statusOK, nil
	case statusRetry, statusConfig:
		return "", false, fmt.Errorf("proxymap(8) cannot use the table, see the mail log: %w", dict.ErrRetry)
	}
	return "", false, errStockRefusal
}

// tableFlags opens a table with the protocol of Postfix 3.11, and returns the flags that it then has.
func (s *Stock) tableFlags(ctx context.Context, table string, instanceFlags dict.Flags) (dict.Flags, error) {
	request := appendBytes(nil, "request", []byte("open"))
	request = appendBytes(request, "table", []byte(table))
	request = appendUint(request, "instance_flags", uint32(instanceFlags))
	reply, err := s.Forward(ctx, nil, appendEnd(request))
	if err != nil {
		return 0, err
	}

	var l attrList
	l.parse(reply)
	if !l.has(0, "status") || !l.has(1, "flags") {
		return 0, errStockReply
	}
	code, hasCode := parseUint(l.attrs[0].value)
	flags, hasFlags := parseUint(l.attrs[1].value)
	if !hasCode || !hasFlags {
		return 0, errStockReply
	}
	if status(code) != statusOK {
		return 0, errStockRefusal
	}
	return dict.Flags(flags), nil
}
