// A mock of RediSearch for a real Redis. The Lua function "search" answers its commands, and RDB files get the index
// "saved", with the alias "latest" and the TAG field "color".
#include <stdint.h>
#include <string.h>

static void (*SetModuleAttribs)(void *, const char *, int, int);
static void *(*CreateDataType)(void *, const char *, int, void *);
static int (*CreateCommand)(void *, const char *, void *, const char *, int, int, int);
static void *(*Call)(void *, const char *, const char *, ...);
static int (*ReplyWithCallReply)(void *, void *);
static void (*SaveUnsigned)(void *, uint64_t), (*SaveSigned)(void *, int64_t), (*SaveDouble)(void *, double);
static void (*SaveStringBuffer)(void *, const char *, size_t);

static int answer(void *ctx, void **args, int n) {
	return ReplyWithCallReply(ctx, Call(ctx, "FCALL_RO", "ccv", "search", "0", args, (size_t)n));
}

#define U(n) SaveUnsigned(rdb, n)
#define S(text) SaveStringBuffer(rdb, text, strlen(text) + 1)

static void save(void *rdb, int when) {
	U(1), S("saved"), U(0x53);
	U(1), S("color"), U(0), U(8), U(0), SaveSigned(rdb, -1), U(6), SaveStringBuffer(rdb, ";", 1);
	S("HASH"), U(1), S("item:"), U(0), U(0), U(0), U(0), SaveDouble(rdb, 1), U(0), U(0);
	U(0), U(1), S("latest");
}

// The context begins with the function that looks up all others.
#define USE(name) (*(int (**)(const char *, void *))ctx)("RedisModule_" #name, &name)

int RedisModule_OnLoad(void *ctx, void **args, int n) {
	USE(SetModuleAttribs), USE(CreateDataType), USE(CreateCommand), USE(Call), USE(ReplyWithCallReply);
	USE(SaveUnsigned), USE(SaveSigned), USE(SaveDouble), USE(SaveStringBuffer);
	SetModuleAttribs(ctx, "search", 1, 1);
	struct {
		uint64_t version;
		void *unused[7], *save;
		int when;
	} methods = {2, {0}, save, 1};
	return CreateDataType(ctx, "ft_index0", 25, &methods) == NULL ||
		CreateCommand(ctx, "ft._list", answer, "readonly", 0, 0, 0) ||
		CreateCommand(ctx, "ft.info", answer, "readonly", 0, 0, 0) ||
		CreateCommand(ctx, "ft.syndump", answer, "readonly", 0, 0, 0);
}
