package service

import (
	"fmt"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/dict/budget"
	"postraft/ops/api"
)

const (
	// refusalWarningPeriod is how long a refusal for lack of memory or connections remains among the warnings.
	refusalWarningPeriod = 5 * time.Minute

	// inputFactor is how much larger than the limit for all tables one input may be. Rows that are joined and lines that are
	// repeated make an input larger than its table.
	inputFactor = 2

	// BufferBytes is the memory for the buffers of an import or an export, which must hold the largest entry several times.
	BufferBytes = 2 << 20
)

// NewBudget returns a memory budget of limit bytes. It also refuses an input that could never become a table, without reading it
// to its end. tableMemory must be safe for concurrent use.
func NewBudget(limit int64, tableMemory func() nodestatus.TableMemory) *budget.Budget {
	checkInput := func(bytes int64) error {
		if bytes <= api.MinInputLimit {
			return nil
		}
		memory := tableMemory()
		limit := inputLimit(memory)
		if limit == 0 || bytes <= limit {
			return nil
		}
		return fmt.Errorf("%w: the table would take more than %s, and max_table_bytes of %s allows %s for all tables",
			budget.ErrExhausted, budget.FormatSize(limit), memory.Node, budget.FormatSize(memory.Limit))
	}
	return budget.New(budget.Config{Limit: limit, CheckInput: checkInput})
}

// inputLimit returns how many bytes one input may have, or 0 if there is no limit.
func inputLimit(memory nodestatus.TableMemory) int64 {
	if memory.Limit == 0 {
		return 0
	}
	// Tables that exceed their limit may still be replaced by smaller ones.
	return max(inputFactor*max(memory.Limit, memory.Taken), api.MinInputLimit)
}

// InputLimit returns how many bytes one upload may have, or 0 if there is no limit.
func (s *Session) InputLimit() int64 {
	return inputLimit(s.node.TableMemory())
}

// WithMemory returns a session whose operations take their memory from a reservation. A front end uses one for each request,
// and releases it when the reply has been sent.
func (s *Session) WithMemory(memory *budget.Reservation) *Session {
	limited := *s
	limited.node.Memory = memory
	return &limited
}

// Memory returns the reservation of the session, which may be nil.
func (s *Session) Memory() *budget.Reservation {
	return s.node.Memory
}

// NewReservation returns a reservation that counts toward the caller's share of the budget. The caller must release it.
func (s *Session) NewReservation() *budget.Reservation {
	return s.service.config.Budget.NewReservation(s.rights.Name())
}

// LimitWarnings reports the recent refusals for lack of memory or connections.
func (s *Service) LimitWarnings() []api.Warning {
	var warnings []api.Warning
	refusal := s.config.Budget.LastRefusal()
	if time.Since(refusal.Time) < refusalWarningPeriod {
		warnings = append(warnings, refusalWarning(api.WarnMemory, "work has been refused for lack of memory", refusal))
	}
	refusal = s.requests.LastRefusal()
	if time.Since(refusal.Time) < refusalWarningPeriod {
		warnings = append(warnings, refusalWarning(api.WarnTooManyRequests, "API requests have been refused", refusal))
	}
	return warnings
}

// refusalWarning names the token only in the cause, which restricted tokens do not see.
func refusalWarning(kind api.WarningKind, text string, refusal budget.Refusal) api.Warning {
	cause := refusal.Err.Error()
	if refusal.Owner != "" {
		cause = fmt.Sprintf("token %s: %s", refusal.Owner, cause)
	}
	return api.Warning{
		Kind:  kind,
		Text:  text,
		Since: refusal.Time,
		Cause: cause,
	}
}
