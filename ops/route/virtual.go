package route

import "errors"

// errAliasLimit means that an expansion exceeds one of the virtual_alias_*_limit parameters.
var errAliasLimit = errors.New("virtual alias expansion exceeds a limit")

// expandAliases applies virtual_alias_maps recursively, as virtual(5) describes, and returns the final recipients of an
// address. It returns errAliasLimit for an alias loop or an oversized expansion.
func (m *addressMapper) expandAliases(address string) ([]string, error) {
	expansion := &aliasExpansion{
		mapper:          m,
		original:        address,
		pending:         []string{address},
		selfReferential: make(map[string]bool),
	}
	return expansion.run()
}

// An aliasExpansion is the state of expanding one recipient. It visits addresses in the same order as cleanup_map1n.c,
// because the limits depend on that order: only the chain of first members counts as recursion, and duplicates count
// as recipients.
type aliasExpansion struct {
	mapper   *addressMapper
	original string   // the recipient that is being expanded
	pending  []string // the addresses that may still be aliases

	// selfReferential holds the case-folded aliases that list themselves as a member. They are expanded only once.
	selfReferential map[string]bool
}

// run expands the pending addresses, and returns the final recipients.
func (e *aliasExpansion) run() ([]string, error) {
	var final []string
	for len(e.pending) > 0 {
		if err := e.checkSize(len(final) + len(e.pending)); err != nil {
			return nil, err
		}
		if err := e.expandFirst(); err != nil {
			return nil, err
		}
		final = append(final, e.pending[0])
		e.pending = e.pending[1:]
	}
	return final, nil
}

// expandFirst replaces the first pending address by its first member until it is no longer an alias. All other members
// are appended to the pending addresses.
func (e *aliasExpansion) expandFirst() error {
	cfg := e.mapper.config
	for depth := 1; ; depth++ {
		alias := cfg.fold(e.pending[0])
		if e.selfReferential[alias] {
			return nil
		}
		if err := e.checkDepth(depth); err != nil {
			return err
		}

		members, err := e.mapper.mapAddress(virtualAliasMaps, e.pending[0])
		if err != nil || len(members) == 0 {
			return err
		}
		for _, member := range members {
			if err := e.checkAddressLength(member); err != nil {
				return err
			}
			if cfg.fold(member) == alias {
				e.selfReferential[alias] = true
			}
		}

		e.pending[0] = members[0]
		e.pending = append(e.pending, members[1:]...)

		// Postfix notices an oversized expansion only at the end of the chain. Failing now saves memory.
		if err := e.checkSize(len(e.pending)); err != nil {
			return err
		}
	}
}

// checkSize limits the number of addresses in the expansion.
func (e *aliasExpansion) checkSize(addresses int) error {
	const format = "The aliases of %s form a loop or expand to more than %d addresses."
	return e.checkLimit("virtual_alias_expansion_limit", addresses, format)
}

// checkDepth limits the nesting of aliases.
func (e *aliasExpansion) checkDepth(depth int) error {
	const format = "The aliases of %s form a loop or are nested %d deep."
	return e.checkLimit("virtual_alias_recursion_limit", depth, format)
}

// checkAddressLength limits the length of a member of an alias.
func (e *aliasExpansion) checkAddressLength(member string) error {
	const format = "The aliases of %s expand to an address longer than %d bytes."
	return e.checkLimit("virtual_alias_address_length_limit", len(member), format)
}

// checkLimit returns errAliasLimit if n exceeds the limit in a parameter. It then records a step, whose format receives
// the original recipient and the limit.
func (e *aliasExpansion) checkLimit(parameter string, n int, format string) error {
	limit := e.mapper.config.number(parameter)
	if n <= limit {
		return nil
	}
	e.mapper.recorder.explain(parameter, format, e.original, limit)
	return errAliasLimit
}
