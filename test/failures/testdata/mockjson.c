// A mock of RedisJSON for a real Redis, which then provides DUMP, RDB files, replication and notifications. It stores
// whole documents verbatim. With -DVERSION above 3 it saves them in an encoding that KataKV does not know.
#include <stdint.h>
#include <stddef.h>

static void (*SetModuleAttribs)(void *, const char *, int, int);
static void *(*CreateDataType)(void *, const char *, int, void *);
static int (*CreateCommand)(void *, const char *, void *, const char *, int, int, int);
static void *(*OpenKey)(void *, void *, int), (*CloseKey)(void *);
static void *(*ModuleTypeGetType)(void *), *(*ModuleTypeGetValue)(void *);
static int (*ModuleTypeSetValue)(void *, void *, void *);
static void *(*CreateStringFromString)(void *, void *), (*FreeString)(void *, void *);
static void *(*LoadString)(void *), (*SaveString)(void *, void *);
static const char *(*StringPtrLen)(void *, size_t *);
static int (*ReplyWithString)(void *, void *), (*ReplyWithNull)(void *), (*ReplicateVerbatim)(void *);
static int (*ReplyWithSimpleString)(void *, const char *), (*ReplyWithError)(void *, const char *);
static int (*NotifyKeyspaceEvent)(void *, int, const char *, void *);

enum { READ = 1, WRITE = 2, NOTIFY_MODULE = 1 << 13 };

static void *type;

static void *load(void *rdb, int version) { return LoadString(rdb); }
static void release(void *text) { FreeString(NULL, text); }

static size_t usage(void *text) {
	size_t bytes;
	StringPtrLen(text, &bytes);
	return bytes;
}

// set is JSON.SET and JSON.MSET. It ignores the paths.
static int set(void *ctx, void **args, int n) {
	for (int i = 1; i + 2 < n; i += 3) {
		void *key = OpenKey(ctx, args[i], WRITE);
		ModuleTypeSetValue(key, type, CreateStringFromString(NULL, args[i + 2]));
		CloseKey(key);
		NotifyKeyspaceEvent(ctx, NOTIFY_MODULE, "json.set", args[i]);
	}
	ReplicateVerbatim(ctx);
	return ReplyWithSimpleString(ctx, "OK");
}

static int get(void *ctx, void **args, int n) {
	void *key = OpenKey(ctx, args[1], READ);
	if (key == NULL) return ReplyWithNull(ctx);
	if (ModuleTypeGetType(key) == type) ReplyWithString(ctx, ModuleTypeGetValue(key));
	else ReplyWithError(ctx, "WRONGTYPE not a document");
	CloseKey(key);
	return 0;
}

// The context begins with the function that looks up all others.
#define USE(name) (*(int (**)(const char *, void *))ctx)("RedisModule_" #name, &name)

int RedisModule_OnLoad(void *ctx, void **args, int n) {
	USE(SetModuleAttribs), USE(CreateDataType), USE(CreateCommand), USE(OpenKey), USE(CloseKey), USE(StringPtrLen);
	USE(ModuleTypeGetType), USE(ModuleTypeGetValue), USE(ModuleTypeSetValue), USE(CreateStringFromString);
	USE(FreeString), USE(LoadString), USE(SaveString), USE(ReplyWithString), USE(ReplyWithNull), USE(ReplyWithError);
	USE(ReplyWithSimpleString), USE(ReplicateVerbatim), USE(NotifyKeyspaceEvent);
	SetModuleAttribs(ctx, "ReJSON", 1, 1);
	struct {
		uint64_t version;
		void *load, *save, *rewrite, *usage, *digest, *release;
	} methods = {1, load, SaveString, NULL, usage, NULL, release};
	type = CreateDataType(ctx, "ReJSON-RL", VERSION, &methods);
	return type == NULL || CreateCommand(ctx, "json.set", set, "write", 1, 1, 1) ||
		CreateCommand(ctx, "json.mset", set, "write", 1, -1, 3) || CreateCommand(ctx, "json.get", get, "readonly", 1, 1, 1);
}
