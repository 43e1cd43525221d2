from redis_om import EmbeddedJsonModel, Field, HashModel, JsonModel, Migrator, get_redis_connection
from rounds import URL, equal, repeat

connection = get_redis_connection(url=URL)


class Customer(HashModel):
    email: str = Field(index=True)
    bio: str = Field(index=True, full_text_search=True)
    age: int = Field(index=True, sortable=True)

    class Meta:
        database = connection


class Address(EmbeddedJsonModel):
    city: str = Field(index=True)

    class Meta:
        database = connection


class Member(JsonModel):
    email: str = Field(index=True)
    bio: str = Field(index=True, full_text_search=True)
    age: int = Field(index=True, sortable=True)
    active: bool = Field(index=True)
    skills: list[str] = Field(index=True)
    address: Address

    class Meta:
        database = connection


def ages(query):
    return [person.age for person in query.sort_by("age").all()]


def work():
    Migrator().run()
    for email, bio, age, skills, city in [
        ("ann@example.com", "loves baking bread", 9, ["go", "c++"], "New York"),
        ("bob@example.org", "bakes cakes", 30, ["go"], "Oslo"),
        ("cy@example.com", "drives trains", 41, ["rust"], "Oslo"),
    ]:
        person = {"email": email, "bio": bio, "age": age}
        Customer(**person).save()
        Member(**person, active=age < 40, skills=skills, address=Address(city=city)).save()
    equal(ages(Member.find(Member.address.city == "New York")), [9])
    equal(ages(Member.find(Member.skills << ["c++", "rust"])), [9, 41])
    equal(ages(Member.find(Member.active == True)), [9, 30])
    for m in Customer, Member:
        for condition, want in [
            (m.email == "ann@example.com", [9]),
            (m.email != "ann@example.com", [30, 41]),
            (m.email.startswith("bob@"), [30]),
            (m.email.endswith(".com"), [9, 41]),
            (m.bio % "bake", [9, 30]),
            ((m.age > 9) & (m.bio % "bake"), [30]),
            ((m.age < 30) | (m.age >= 41), [9, 41]),
            (~(m.age == 30), [9, 41]),
        ]:
            equal(ages(m.find(condition)), want, m.find(condition).query)
        equal([person.age for person in m.find().sort_by("-age").page(1, 2)], [30, 9])
        m.find(m.age == 9).first().update(age=50)
        equal(ages(m.find()), [30, 41, 50])
        m.find().delete()
        equal(m.find().count(), 0)


repeat(work)
