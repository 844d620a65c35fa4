// The rule base that a federation starts with.
//
// How to read it. A request is allowed when at least one rule that begins with "permit" applies and no rule that
// begins with "forbid" does. Where no rule applies, the answer is no. The words are explained in schema.cedarschema.
// Rule bases of other levels (national, provincial, site) are evaluated apart, and each must allow: a lower level
// can tighten, never loosen. A level that only wants to forbid says "permit (principal, action, resource);" once and
// then what it forbids.
//
// @id names the rule in records of disclosure. @basis says on what ground a permit rests, @reason which
// explanation the requester gets.

// ---------------------------------------------------------------------------------------------------------------
// What opens

// The patient's own confirmation opens an examination for the purposes that it names, whoever recorded it.
@id("patient-consent")
@basis("patient-consent")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.consent.from_patient &&
    [Purpose::"treatment", Purpose::"recognition", Purpose::"consultation", Purpose::"emergency"].contains(context.purpose) &&
    [Role::"physician", Role::"radiologist", Role::"technologist", Role::"nurse"].contains(principal.role)
};

// A signed form or a staff attestation opens it where the holder's own site took it. What the requester alone
// recorded, without the patient's own proof, opens nothing.
@id("holder-consent")
@basis("holder-consent")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.consent.at_holder.containsAny([Evidence::"signed-form", Evidence::"staff-attestation"]) &&
    [Purpose::"treatment", Purpose::"recognition", Purpose::"consultation", Purpose::"emergency"].contains(context.purpose) &&
    [Role::"physician", Role::"radiologist", Role::"technologist", Role::"nurse"].contains(principal.role)
};

// Treatment and recognition while the patient is there, after notice at registration: only where the federation
// accepts evidence of encounters, and never for what is marked sensitive or not openly listed.
@id("active-encounter")
@basis("encounter")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context has ground &&
    context.ground.duty == Duty::"encounter" &&
    context.ground.active &&
    context.ground.accepted &&
    [Purpose::"treatment", Purpose::"recognition"].contains(context.purpose) &&
    [Role::"physician", Role::"radiologist"].contains(principal.role) &&
    resource.visibility == Visibility::"open" &&
    resource.marks.isEmpty()
};

// Reading for another site under a standing contract, within a consultation that the holder knows of.
@id("contract-consultation")
@basis("contract")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.contract.contains(Purpose::"consultation") &&
    context.purpose == Purpose::"consultation" &&
    context has ground &&
    context.ground.duty == Duty::"consultation" &&
    context.ground.active &&
    context.ground.accepted &&
    [Role::"physician", Role::"radiologist"].contains(principal.role) &&
    resource.marks.isEmpty()
};

// Sites review drawn cases of each other under a contract. The holder's own assignment, which names the study and
// the reviewer, is the order.
@id("contract-quality-review")
@basis("contract")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.contract.contains(Purpose::"quality-review") &&
    context.purpose == Purpose::"quality-review" &&
    context has ground &&
    context.ground.duty == Duty::"order" &&
    context.ground.active &&
    context.ground.accepted &&
    principal.role == Role::"quality-reviewer" &&
    resource.visibility == Visibility::"open" &&
    resource.marks.isEmpty()
};

// Emergencies rest on law, not on consent. This door works while the ledger is out of reach; it is counted,
// notified and reviewed within 72 hours.
@id("break-glass")
@basis("break-glass")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context has break_glass &&
    context.purpose == Purpose::"emergency" &&
    [Role::"physician", Role::"radiologist"].contains(principal.role)
};

// Insurance needs the patient's separate consent: the own confirmation, or a form signed at the holder.
@id("insurance-consent")
@basis("separate-consent")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.purpose == Purpose::"insurance" &&
    principal.role == Role::"insurance-assessor" &&
    (context.consent.from_patient || context.consent.at_holder.contains(Evidence::"signed-form"))
};

// Research gets de-identified data, by separate consent and under a contract.
@id("research-consent")
@basis("separate-consent")
permit (
    principal,
    action == Action::"fetch-deidentified",
    resource
)
when
{
    context.purpose == Purpose::"research" &&
    principal.role == Role::"researcher" &&
    context.contract.contains(Purpose::"research") &&
    (context.consent.from_patient || context.consent.at_holder.contains(Evidence::"signed-form"))
};

// Patients reach their own examinations by their own confirmation.
@id("patient-access")
@basis("patient-consent")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.purpose == Purpose::"patient-access" &&
    principal.role == Role::"patient" &&
    context.consent.from_patient
};

// A lawful order on a named case is executed, and recorded, by the holder.
@id("lawful-order")
@basis("lawful-order")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    context.purpose == Purpose::"legal" &&
    principal.role == Role::"legal-officer" &&
    principal.site == resource.holder &&
    context has ground &&
    context.ground.duty == Duty::"order" &&
    context.ground.active &&
    context.ground.accepted
};

// Inside the holder's own house its own clinical staff reads its own images. No site boundary is crossed.
@id("own-house")
@basis("own-house")
permit (
    principal,
    action in [Action::"fetch", Action::"describe"],
    resource
)
when
{
    principal.site == resource.holder &&
    [Purpose::"treatment", Purpose::"recognition", Purpose::"consultation", Purpose::"emergency", Purpose::"quality-review"]
        .contains(context.purpose) &&
    [Role::"physician", Role::"radiologist", Role::"technologist", Role::"nurse", Role::"quality-reviewer"]
        .contains(principal.role)
};

// A look into the index is a disclosure: it needs an encounter, an order, a duty or a consultation.
@id("lookup-on-duty")
@basis("duty")
permit (
    principal,
    action == Action::"lookup",
    resource
)
when
{
    context has ground &&
    context.ground.active &&
    [Role::"physician", Role::"radiologist", Role::"technologist", Role::"nurse", Role::"registrar", Role::"legal-officer",
        Role::"patient"].contains(principal.role) &&
    [Purpose::"treatment", Purpose::"recognition", Purpose::"consultation", Purpose::"emergency", Purpose::"patient-access",
        Purpose::"legal"].contains(context.purpose)
};

// ---------------------------------------------------------------------------------------------------------------
// What closes, whatever opens

// The user must belong to the site that asks.
@id("requester-is-the-users-site")
@reason("requester-mismatch")
forbid (principal, action, resource)
when { principal.site != context.requester };

// A program of a site asks for nothing across sites by itself.
@id("no-unattended-access")
@reason("role-not-allowed")
forbid (principal, action, resource)
when { principal.role == Role::"service" };

// A withdrawn examination is shown to nobody.
@id("withdrawn")
@reason("withdrawn")
forbid (principal, action in Action::"disclose", resource)
when { resource.state == ReleaseState::"withdrawn" };

// A rejected examination is shown to nobody: poor quality, wrong patient, unsafe, or past its term.
@id("rejected")
@reason("rejected")
forbid (principal, action in Action::"disclose", resource)
when { resource.rejected };

// A denial or an opt-out beats every grant. Emergencies under break-glass and lawful orders don't rest on consent.
@id("patient-denied")
@reason("patient-denied")
forbid (principal, action in Action::"disclose", resource)
when { context.consent.denied && principal.site != resource.holder }
unless { context has break_glass && context.purpose == Purpose::"emergency" };

// Who doesn't know the newest permissions and revocations shows nothing.
@id("stale")
@reason("stale")
forbid (principal, action in Action::"disclose", resource)
when { context.freshness has age_ms && context.freshness.age_ms > context.freshness.limit_ms && principal.site != resource.holder }
unless { context has break_glass && context.purpose == Purpose::"emergency" };

// Who can't trust the own clock can't know how new the own knowledge is.
@id("time-untrusted")
@reason("time-untrusted")
forbid (principal, action in Action::"disclose", resource)
when { principal.site != resource.holder }
unless { context.freshness has age_ms || (context has break_glass && context.purpose == Purpose::"emergency") };

// What is hidden opens only by a consent that names it, with the patient's own confirmation or a form signed here.
// This holds for break-glass too.
@id("hidden")
@reason("hidden")
forbid (principal, action in Action::"disclose", resource)
when { resource.visibility == Visibility::"hidden" && principal.site != resource.holder }
unless { context.consent.named_from_patient || context.consent.named_at_holder.contains(Evidence::"signed-form") };

// What is marked sensitive needs more than a staff member's word. Emergencies under break-glass excepted.
@id("sensitive")
@reason("sensitive")
forbid (principal, action in Action::"disclose", resource)
when { !resource.marks.isEmpty() && principal.site != resource.holder }
unless
{
    context.consent.from_patient ||
    context.consent.at_holder.contains(Evidence::"signed-form") ||
    (context has break_glass && context.purpose == Purpose::"emergency")
};

// Until it is released, an examination is seen by those who are asked to read it, and in emergencies.
@id("not-released")
@reason("not-released")
forbid (principal, action in Action::"disclose", resource)
when
{
    [ReleaseState::"receiving", ReleaseState::"complete"].contains(resource.state) &&
    principal.site != resource.holder
}
unless
{
    (resource.state == ReleaseState::"complete" && context.purpose == Purpose::"consultation") ||
    (context has break_glass && context.purpose == Purpose::"emergency")
};

// Break-glass needs a second factor or a second person.
@id("break-glass-unconfirmed")
@reason("break-glass-unconfirmed")
forbid (principal, action, resource)
when { context has break_glass && !context.break_glass.confirmed };

// Who leaves too many of these cases unreviewed doesn't open another.
@id("break-glass-budget")
@reason("break-glass-budget")
forbid (principal, action, resource)
when { context has break_glass && context.break_glass.unreviewed >= context.break_glass.unreviewed_max };

// Break-glass is for emergencies only: nobody shortens the way to anything else with it.
@id("break-glass-purpose")
@reason("break-glass-purpose")
forbid (principal, action, resource)
when { context has break_glass && context.purpose != Purpose::"emergency" };

// Identified data is not given for research.
@id("research-identified")
@reason("research-identified")
forbid (principal, action in [Action::"fetch", Action::"describe"], resource)
when { context.purpose == Purpose::"research" };
