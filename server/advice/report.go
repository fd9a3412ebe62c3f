// Package advice defines the report of predicted hit ratios, and derives recommendations from it.
package advice

// The states of a Report. Only a Ready report has curves and advice.
const (
	Ready       = "ready"
	Collecting  = "collecting"  // too little data
	Unreliable  = "unreliable"  // the simulation does not match the cache
	Off         = "off"         // disabled by the configuration
	Unavailable = "unavailable" // the cluster cannot run the simulation now
)

// Factors lists the simulated multiples of maxmemory.
var Factors = [...]float64{0.25, 0.5, 1, 2, 4}

// Indexes into Factors and Curve.Points.
const (
	Quarter = iota
	Half
	Current
	Double
	Quadruple
)

// Report describes the recent reads of a cluster or a standalone node. Ratios range from 0 to 1.
type Report struct {
	State        string   `json:"state"`
	Note         string   `json:"note"` // explains the state, or limits the result
	Policy       string   `json:"policy"`
	MaxMemory    int64    `json:"maxmemory"`   // of the smallest node
	HitRatio     float64  `json:"hit_ratio"`   // measured
	ModelError   float64  `json:"model_error"` // simulated hit ratio of the current configuration, minus HitRatio
	Reads        int64    `json:"reads"`       // that the report covers
	SampleRate   float64  `json:"sample_rate"`
	SampledKeys  int      `json:"sampled_keys"`
	TooSmall     bool     `json:"too_small"` // more memory would clearly help, as the first advice explains
	Curves       []Curve  `json:"curves"`
	Misses       *Misses  `json:"misses,omitempty"`
	Advice       []Advice `json:"advice"`
	MissingNodes []string `json:"missing_nodes,omitempty"`

	PeriodSeconds int64   `json:"period_seconds"`             // in which the Reads arrived
	ExemptShare   float64 `json:"exempt_share"`               // of the capacity, taken by keys that Policy does not evict
	FromRule      bool    `json:"policy_from_rule,omitempty"` // Policy is that of a rule, and maxmemory-policy is noeviction
	Shrink        *Shrink `json:"shrink,omitempty"`
}

// Shrink reports whether less memory would be safe. Unlike the curves, it covers up to a week.
type Shrink struct {
	ObservedSeconds int64  `json:"observed_seconds"`   // without a gap
	Obstacle        string `json:"obstacle,omitempty"` // why no smaller size is safe; the following fields are then 0

	Memory          float64 `json:"memory"`            // the smallest safe one of Factors
	HitRatio        float64 `json:"hit_ratio"`         // at that size, in the ten minutes with the most reads
	EvictedKeys     int64   `json:"evicted_keys"`      // estimate of the keys that do not fit now
	PeakEvictedKeys int64   `json:"peak_evicted_keys"` // the highest EvictedKeys observed
}

// Curve holds the predictions for one policy, in the order of Factors.
type Curve struct {
	Policy string              `json:"policy"`
	Points [len(Factors)]Point `json:"points"`
}

// Point is the prediction for one size.
type Point struct {
	Memory    float64 `json:"memory"` // one of Factors
	MaxMemory int64   `json:"maxmemory"`
	HitRatio  float64 `json:"hit_ratio"`
	Warming   bool    `json:"warming,omitempty"` // a cache of this size would still be filling

	EvictedKeys int64 `json:"evicted_keys"`   // estimate of the present keys that a change to this size would evict
	Range       Range `json:"range,omitzero"` // set only where the curve is too steep for a precise HitRatio
}

// Range holds the likely limits of a hit ratio.
type Range struct {
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

// Misses holds the share of the misses that each cause has.
type Misses struct {
	NeverStored float64 `json:"never_stored"`
	Expired     float64 `json:"expired"`
	Evicted     float64 `json:"evicted"`
	Invalidated float64 `json:"invalidated"`
}

// Advice is one recommendation.
type Advice struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"` // for a shell
}

// NewReport returns a report without predictions.
func NewReport(state, note string) *Report {
	return &Report{State: state, Note: note, Curves: []Curve{}, Advice: []Advice{}}
}

// Curve returns the curve of a policy, or nil if there is none.
func (r *Report) Curve(policy string) *Curve {
	for i := range r.Curves {
		if r.Curves[i].Policy == policy {
			return &r.Curves[i]
		}
	}
	return nil
}

// AddNote appends a sentence to the note.
func (r *Report) AddNote(sentence string) {
	if r.Note != "" {
		r.Note += " "
	}
	r.Note += sentence
}
