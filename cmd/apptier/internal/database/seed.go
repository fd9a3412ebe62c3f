package database

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Seed fills an empty database with so many photos, always the same for one
// number; password is the hash that all accounts get. A database that holds
// something is left as it is.
func (d *DB) Seed(ctx context.Context, photos int, password string) error {
	return d.inTx(ctx, func(tx *sql.Tx) error {
		var n int
		if err := tx.QueryRowContext(ctx, `SELECT count(*) FROM users`).Scan(&n); err != nil || n > 0 {
			return err
		}
		s := seeder{ctx, tx, rand.New(rand.NewPCG(7, uint64(photos))), time.Now()}
		if err := s.users(password); err != nil {
			return fmt.Errorf("cannot insert the sample data into the database: %w", err)
		}
		if err := s.photos(photos); err != nil {
			return fmt.Errorf("cannot insert the sample data into the database: %w", err)
		}
		if d.postgres {
			return none(continueIDs(ctx, tx, "users", "photos"), "seed")
		}
		return nil
	})
}

type seeder struct {
	ctx context.Context
	tx  *sql.Tx
	r   *rand.Rand
	now time.Time
}

func (s *seeder) exec(q string, args ...any) error {
	_, err := s.tx.ExecContext(s.ctx, q, args...)
	return err
}

func (s *seeder) users(password string) error {
	for i, p := range people {
		name, city, bio := p[0], p[1], p[2]
		joined := s.now.AddDate(0, -3-i*2, -i).UnixMilli()
		err := s.exec(`INSERT INTO users (id, handle, name, city, bio, hue, joined, password) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`,
			i+1, Handle(name), name, city, bio, (i*137+18)%360, joined, password)
		if err != nil {
			return err
		}
	}
	return nil
}

// Handle makes a user's address of a name.
func Handle(name string) string {
	first, _, _ := strings.Cut(strings.ToLower(name), " ")
	return first
}

// People is how many accounts a seeded database has.
func People() int { return len(people) }

// HandleOf is the address of the nth account of a seeded database, from 0.
func HandleOf(n int) string { return Handle(people[n%len(people)][0]) }

// photos inserts n photos, the first being the oldest, in statements of many rows.
func (s *seeder) photos(n int) error {
	const batch = 200
	for from := 1; from <= n; from += batch {
		var rows, tags []string
		var args, tagArgs []any
		for id := from; id < from+batch && id <= n; id++ {
			row, words := s.photo(id, n)
			rows = append(rows, "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)")
			args = append(args, row...)
			for _, w := range words {
				tags = append(tags, "(?, ?)")
				tagArgs = append(tagArgs, id, w)
			}
		}
		err := s.exec(`INSERT INTO photos (id, artist, title, place, story, camera, scene, seed, width, height, price, licences, sold, created)
			VALUES `+strings.Join(rows, ","), args...)
		if err != nil {
			return err
		}
		if err := s.exec(`INSERT INTO tags (photo, tag) VALUES `+strings.Join(tags, ",")+` ON CONFLICT DO NOTHING`, tagArgs...); err != nil {
			return err
		}
	}
	return nil
}

func (s *seeder) photo(id, n int) (row []any, tags []string) {
	sc := scenes[s.r.IntN(len(scenes))]
	title := pick(s.r, sc.light) + " " + pick(s.r, sc.what)
	place := pick(s.r, sc.where)
	w, h := 1200, 800
	switch s.r.IntN(6) {
	case 0:
		w, h = 800, 1067
	case 1:
		w, h = 1400, 700
	}
	licences := 10 + s.r.IntN(90)
	sold := s.r.IntN(licences * 2 / 3)
	created := s.now.Add(-time.Duration(n-id)*37*time.Minute - time.Duration(s.r.IntN(2000))*time.Second).UnixMilli()
	tags = append([]string{sc.name}, sc.tags...)
	tags = append(tags, strings.ToLower(strings.Fields(place)[len(strings.Fields(place))-1]))
	return []any{id, 1 + s.r.IntN(len(people)), title, place, pick(s.r, stories), pick(s.r, cameras), sc.name, s.r.Int64N(1 << 40),
		w, h, 900 + 100*s.r.IntN(60), licences, sold, created}, tags
}

func pick(r *rand.Rand, from []string) string { return from[r.IntN(len(from))] }

// people are the accounts: name, city, what they say of themselves.
var people = [][3]string{
	{"Ingrid Solberg", "Tromsø", "Waits for weather. Mostly finds it."},
	{"Mateo Ferrer", "Valparaíso", "Ports, cranes and the hour after the last ferry."},
	{"Aiko Tanabe", "Sapporo", "Snow is a reflector the size of an island."},
	{"Noor Haddad", "Amman", "Deserts at the two ends of the day."},
	{"Callum Reid", "Ullapool", "Carries a tripod up hills, and down again in the rain."},
	{"Lucía Armengol", "Cadaqués", "The sea, from the same rock, since 2011."},
	{"Tomasz Wrona", "Zakopane", "Ridges behind ridges behind ridges."},
	{"Adaeze Obi", "Lagos", "Cities from rooftops, with permission, usually."},
	{"Freya Lindqvist", "Kiruna", "Chases aurora, catches colds."},
	{"Rahul Menon", "Kochi", "Monsoon light and backwaters."},
	{"Sofia Marchetti", "Trieste", "Long exposures, short hikes."},
	{"Jonas Keller", "Innsbruck", "First cable car up, last one down."},
	{"Maren Holm", "Tórshavn", "Fog is a feature."},
	{"Kenji Morita", "Kanazawa", "Pine, mist and patience."},
	{"Amara Diallo", "Dakar", "Dust, salt and gold light."},
	{"Elena Petrova", "Irkutsk", "The lake, in all its states of matter."},
	{"Hugo Lambert", "Chamonix", "Looks up."},
	{"Nadia Rahimi", "Yazd", "Shadows are the subject."},
	{"Oskar Nyman", "Rovaniemi", "Blue hour lasts all winter here."},
	{"Priya Raman", "Leh", "Thin air, thick jackets."},
	{"Samuel Osei", "Accra", "Evenings."},
	{"Thea Jansen", "Texel", "Dunes, and what the wind did to them overnight."},
	{"Viktor Hrubý", "Brno", "Forests and the fog in them."},
	{"Yara Castro", "Ushuaia", "The end of the road, photographed from both sides."},
}

// scene is a kind of photo: its name is picture's, the rest makes its words.
type scene struct {
	name               string
	light, what, where []string
	tags               []string
}

var scenes = []scene{
	{"ridges", []string{"Blue", "Receding", "Quiet", "Seventh", "Folded", "Paper"}, []string{"Ridges", "Layers", "Valleys", "Horizons", "Passes"},
		[]string{"High Tatras", "Lofoten", "Dolomites", "Wester Ross", "Zanskar"}, []string{"mountains", "mist", "minimal"}},
	{"peaks", []string{"Cold", "First", "Standing", "Late", "Northern"}, []string{"Summit", "Peaks", "Snowline", "Wall", "Glacier"},
		[]string{"Mont Blanc", "Stubai Alps", "Patagonia", "Karakoram", "Jotunheimen"}, []string{"mountains", "snow", "alpine"}},
	{"sea", []string{"Evening", "Low", "Slow", "Copper", "Long"}, []string{"Tide", "Water", "Swell", "Harbour Light", "Sunset"},
		[]string{"Cap de Creus", "Faroe Islands", "Skagen", "Kerala", "Big Sur"}, []string{"sea", "sunset", "water"}},
	{"dunes", []string{"Wind", "Silent", "Ochre", "Warm", "Drifting"}, []string{"Dunes", "Sand", "Crest", "Shadow Line", "Erg"},
		[]string{"Wadi Rum", "Sossusvlei", "Lut Desert", "Texel", "Erg Chebbi"}, []string{"desert", "minimal", "warm"}},
	{"aurora", []string{"Green", "Polar", "Restless", "Borealis", "Electric"}, []string{"Night", "Curtain", "Sky", "Veil", "Fire"},
		[]string{"Abisko", "Inari", "Senja", "Yellowknife", "Tromsø"}, []string{"night", "aurora", "stars"}},
	{"forest", []string{"Morning", "Damp", "Hidden", "Breathing", "Grey"}, []string{"Forest", "Firs", "Clearing", "Pines", "Fog"},
		[]string{"Białowieża", "Black Forest", "Yakushima", "Bohemia", "Olympic Peninsula"}, []string{"forest", "mist", "trees"}},
	{"city", []string{"Last", "Violet", "Sleepless", "Evening", "Lit"}, []string{"Skyline", "Windows", "Rooftops", "Towers", "Blue Hour"},
		[]string{"Lagos", "Osaka", "Valparaíso", "Rotterdam", "São Paulo"}, []string{"city", "night", "architecture"}},
}

var stories = []string{
	"Four mornings of cloud, then eleven minutes of this.",
	"I had already packed the tripod. Then the light came back for a moment.",
	"Walked in the dark to be there early; the weather had the same idea.",
	"Nothing was planned. I turned round to look for my gloves.",
	"The third year in the same place in the same week. It is never the same.",
	"A long exposure, and a very long wait beside it.",
	"Everyone was looking the other way.",
	"Made on the way home, as the good ones are.",
}

var cameras = []string{
	"35 mm, f/8, 1/125 s", "24 mm, f/11, 1/30 s", "85 mm, f/5.6, 1/250 s", "50 mm, f/2, 1/60 s",
	"135 mm, f/8, 1/200 s", "20 mm, f/2.8, 8 s", "70 mm, f/9, 1/80 s",
}
