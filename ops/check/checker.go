package check

import (
	"postraft/ops/check/internal/aliases"
	"postraft/ops/check/internal/effects"
	"postraft/ops/check/internal/lint"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/check/internal/services"
)

// A checker takes one instance through the steps.
type checker struct {
	*pass.Pass
	lint     *lint.Checker
	aliases  *aliases.Checker
	effects  *effects.Checker
	services *services.Checker
}

func newChecker(p *pass.Pass) *checker {
	aliasChecker := aliases.New(p)
	return &checker{
		Pass:     p,
		lint:     lint.New(p, aliasChecker.CheckRecipients),
		aliases:  aliasChecker,
		effects:  effects.New(p),
		services: services.New(p),
	}
}

// checkEntry checks an entry or a rule in each of its roles. An entry that can never match gets no further check.
func (c *checker) checkEntry(e model.Entry, uses model.Uses) {
	if e.Origin == model.Added && !e.IsRule() && !c.lint.CheckKey(e) {
		return
	}
	c.lint.CheckValue(e, uses)
	c.aliases.CheckEntry(e, uses)
}
