package wire

import (
	"encoding/json"
	"time"
)

// Encode returns the JSON form of a message.
func Encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("internal error: cannot encode a cluster message: " + err.Error()) // plain fields only
	}
	return b
}

// The kinds of calls that belong to the cluster itself.
const (
	KindHello         = iota + 1 // who are you? (strangers too)
	KindBootstrapVote            // let me found the cluster with you (strangers too)
	KindJoin                     // take me as a member (strangers too)
	KindPropose                  // commit this to the meta group
	KindLeads                    // these partitions are led there
	KindReport                   // what I lead and how it stands, to the meta group's leader
	KindOrder                    // do this step
	KindClock                    // what time is it?
	KindAccount                  // how do you stand?
	KindLeave                    // I want to leave: will you be there?
	KindWhoLeads                 // which partitions do you know the leaders of?
	KindSecret                   // what is the cluster's secret? (strangers too, that have proven a password)
	KindHealth                   // here is my health; what is yours?
	KindExtendLease              // extend my node lease; with a body, my cache lease
	KindGather                   // gather the leaders of these partitions
	KindSplit                    // take this step of a split
	KindDemand                   // where would a move need memory?
	KindFsync                    // fsync your WAL; how far are these partitions on disk?
)

// OrderTimeout is how long the controller waits for the reply to an order.
const OrderTimeout = 10 * time.Second

// The pace of requests that a node sends while it looks for its cluster.
const (
	JoinRetryEvery = 300 * time.Millisecond
	JoinTimeout    = 2 * time.Second
)
