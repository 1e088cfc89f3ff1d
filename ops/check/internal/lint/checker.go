package lint

import (
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
)

// A Checker checks the entries of one pass.
type Checker struct {
	*pass.Pass
	onRedirect func(e model.Entry, address string)
}

// New returns a Checker. It calls onRedirect for each valid REDIRECT action, because only a trace can tell whether its address exists.
func New(p *pass.Pass, onRedirect func(e model.Entry, address string)) *Checker {
	return &Checker{Pass: p, onRedirect: onRedirect}
}
