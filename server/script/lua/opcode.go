package lua

// instr is an instruction: an opcode, three registers or small numbers a, b and c, and a
// number d, of 8, 8, 8, 8 and 32 bits.
type instr uint64

func pack(op opcode, a, b, c, d int) instr {
	return instr(op) | instr(uint8(a))<<8 | instr(uint8(b))<<16 | instr(uint8(c))<<24 | instr(uint32(d))<<32
}

func (i instr) op() opcode { return opcode(i) }
func (i instr) a() uint8   { return uint8(i >> 8) }
func (i instr) b() uint8   { return uint8(i >> 16) }
func (i instr) c() uint8   { return uint8(i >> 24) }
func (i instr) d() int     { return int(int32(i >> 32)) }

// maxRegisters is how many a function may use.
const maxRegisters = 250

type opcode uint8

// Operations. R is a register, K a constant, U an upvalue; "jump" adds d to the place of
// the next instruction. Operations that are named after another and K have a constant for
// their last operand.
const (
	opMove      opcode = iota // R[a] = R[b]
	opLoadK                   // R[a] = K[d]
	opLoadNil                 // R[a], ..., R[b] = nil
	opLoadBool                // R[a] = b != 0
	opGetUpval                // R[a] = U[b]
	opSetUpval                // U[b] = R[a]
	opGetGlobal               // R[a] = globals[K[d]]
	opSetGlobal               // globals[K[d]] = R[a]
	opGetTable                // R[a] = R[b][R[c]]
	opGetField                // R[a] = R[b][K[d]], a string
	opGetInt                  // R[a] = R[b][d], above 0
	opSetTable                // R[a][R[b]] = R[c]
	opSetField                // R[a][K[d]] = R[c], a string
	opSetInt                  // R[a][d] = R[c], above 0
	opSetList                 // R[a][d], ... = R[b], ..., c of them; 0: up to the top
	opNewTable                // R[a] = {} with room for d elements and c entries
	opSelf                    // R[a+1] = R[b]; R[a] = R[b][K[d]]
	opAdd                     // R[a] = R[b] + R[c]
	opSub
	opMul
	opDiv
	opMod
	opPow
	opAddK // R[a] = R[b] + K[d]
	opSubK
	opMulK
	opDivK
	opModK
	opPowK
	opUnm      // R[a] = -R[b]
	opNot      // R[a] = not R[b]
	opLen      // R[a] = #R[b]
	opConcat   // R[a] = R[b] .. ... .. R[c]
	opJump     // jump
	opTest     // if R[a] is (c: true, else false) then jump
	opTestSet  // if R[b] is (c: true, else false) then R[a] = R[b], jump
	opEq       // if (R[a] == R[b]) is c then jump
	opLt       // <
	opLe       // <=
	opEqK      // if (R[a] == K[b]) is c then jump
	opLtK      // <
	opLeK      // <=
	opGtK      // >
	opGeK      // >=
	opCall     // R[a], ... = R[a](R[a+1], ...), b-1 arguments, c-1 results; 0: up to the top
	opTailCall // return R[a](R[a+1], ...)
	opReturn   // return R[a], ..., b-1 of them; 0: up to the top
	opForPrep  // check R[a], R[a+1], R[a+2], the loop's start, limit and step; jump
	opForLoop  // R[a] += R[a+2]; if it is within R[a+1] then R[a+3] = R[a], jump
	opForEach  // R[a+3], ... = R[a](R[a+1], R[a+2]), c of them; if R[a+3] is not nil then R[a+2] = R[a+3], jump
	opClose    // upvalues of R[a] and those above get a place of their own
	opClosure  // R[a] = the function that is the inner one d
	opVararg   // R[a], ... = ..., b-1 of them; 0: all
	opArgTable // R[a] = {n = the number of ..., ...}
)

// Proto is a compiled function. It never changes.
type Proto struct {
	code      []instr
	constants []Value
	hashes    []uint32 // of the constants that are strings
	inner     []*Proto
	upvalues  []upvalueSource
	params    int
	vararg    bool
	registers int

	source  string
	lines   []int32 // of the instructions
	locals  []localName
	defined int // the line on which it begins; 0: it is a whole text
}

// upvalueSource says where a function finds a variable of those around it when it is
// made.
type upvalueSource struct {
	name  string
	local bool // a register of the function around, else one of its upvalues
	index uint8
}

// localName says which variable a register is from one instruction to another.
type localName struct {
	name     string
	register uint8
	from, to int32
}
