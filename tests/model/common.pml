/*
 * Each model lists its safety rules in an mtype declaration. The environment variable WITHOUT holds the
 * number of the rule to remove, so that one compiled verifier serves all searches. Rules are numbered
 * from 1, starting with the last one in the declaration, as Spin numbers them.
 */
mtype without;

#define obeys(rule) (without != rule)
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))

inline chooseRule() {
	c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; }
}
