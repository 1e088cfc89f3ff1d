package freshness

import (
	"testing"
	"time"
)

// TestProver_ConfirmationFollowsStatement ensures that a voter confirms the leader only with a request that was sent after the statement
// arrived. An answer to an earlier one may have been on its way while another leader was elected.
func TestProver_ConfirmationFollowsStatement(t *testing.T) {
	arrived := time.Unix(1000, 0)
	before := arrived.Add(-time.Second)
	after := arrived.Add(time.Second)
	for name, test := range map[string]struct {
		answer Answer
		want   bool
	}{
		"asked afterwards":         {answer: Answer{InTerm: true, Asked: after, Received: after}, want: true},
		"answered before":          {answer: Answer{InTerm: true, Asked: before, Received: before}},
		"only answered afterwards": {answer: Answer{InTerm: true, Asked: before, Received: after}},
		"asked at the same time":   {answer: Answer{InTerm: true, Asked: arrived, Received: after}},
		"in another term":          {answer: Answer{Asked: after, Received: after}},
	} {
		var server Prover
		server.AddAnswer(Answer{Statement: Statement{Run: 1}, InTerm: true, Asked: before, Received: arrived})
		voters := make([]Prover, 3)
		voters[0].AddAnswer(Answer{InTerm: true, Asked: after, Received: after})
		voters[1].AddAnswer(test.answer)
		if got := server.TakeConfirmed(voters).Run != 0; got != test.want {
			t.Errorf("%s: the statement is confirmed: %t, want %t", name, got, test.want)
		}
	}
}
