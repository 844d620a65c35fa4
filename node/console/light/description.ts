// Describes an image, and through one of its images a series, for both viewers. A value that nothing states is absent,
// and an absent value matches nothing.

type Keyword =
  | 'Modality' | 'SOPClassUID' | 'ImageType' | 'FrameType' | 'InstanceNumber' | 'NumberOfFrames'
  | 'StudyDescription' | 'SeriesDescription' | 'ProtocolName' | 'AcquisitionDeviceProcessingDescription' | 'BodyPartExamined'
  | 'FrameLaterality' | 'ImageLaterality' | 'Laterality' | 'ViewPosition' | 'ViewCodeSequence' | 'ImageOrientationPatient' | 'SliceThickness'
  | 'ContrastBolusAgent' | 'ContrastBolusAgentAdministered' | 'EchoTime' | 'EffectiveEchoTime' | 'EchoNumbers' | 'DiffusionBValue' | 'SequenceName'
  | 'AcquisitionNumber' | 'AcquisitionDate' | 'AcquisitionTime' | 'ContentTime' | 'FrameAcquisitionDateTime'
  | 'TemporalPositionIdentifier' | 'TemporalPositionIndex' | 'TriggerTime' | 'NominalCardiacTriggerDelayTime' | 'CardiacNumberOfImages'
  | 'PhotometricInterpretation' | 'BitsAllocated' | 'WindowCenter' | 'WindowWidth' | 'VOILUTFunction' | 'VOILUTSequence';

/** DICOM attributes, as the node's outlines state them in text or as OHIF has parsed them. */
export type Attributes = Partial<Record<Keyword, unknown>>;
export type Window = [centre: number, width: number];
/** `B` is both. */
export type Side = 'L' | 'R' | 'B';
export type View = 'axial' | 'coronal' | 'sagittal' | 'frontal' | 'lateral' | 'oblique' | 'tangential' | 'craniocaudal' | 'mediolateralOblique';
export type ContrastPhase = 'arterial' | 'venous' | 'delayed';

export interface Description {
  modality: string;
  name?: string;
  studyName?: string;
  bodyPart?: string;
  isScout: boolean;
  isScreenshot: boolean;
  isMultiFrame: boolean;
  /** It shows a part of which the body has two. */
  isPaired: boolean;
  side?: Side;
  view?: View;
  /** Of its plane, in the patient's coordinates. */
  normal?: number[];
  thickness?: number;
  hasContrast?: boolean;
  contrastPhase?: ContrastPhase;
  echoTime?: number;
  echoNumber?: number;
  bValue?: number;
  /** Tells apart what is computed from one acquisition, such as magnitude and phase, or water and fat. */
  kind: string;
  number?: number;
  acquisition?: number;
  temporalPosition?: number;
  /** Sorts by time within a series. */
  acquiredAt?: string;
  /** Milliseconds after the heartbeat, in a gated cine. */
  cardiacDelay?: number;
  /** The stored one. */
  window?: Window;
  /** Its greys come from a linear window: it has no colours, no curve of its own, and was not made for display. */
  isWindowed: boolean;
}

const SECONDARY_CAPTURE = '1.2.840.10008.5.1.4.1.1.7';
const SCOUT = /scout|locali[sz]er|topogram|surview|scanogram|survey|定位[像片图]/i;
const PAIRED = new RegExp(
  'knee|patella|shoulder|clavic|scapula|humer|elbow|forearm|wrist|hand|finger|thumb|femur|thigh|tibia|ankle|foot|calcan|heel|breast|mammo|extremit'
  + '|\\b(arm|hip|leg|toe)s?\\b|[膝髌肩肱肘臂桡腕髋腿胫腓踝足趾肢]|手(?![术动])|[拇食示中环小名]指|[股跟锁]骨|乳[腺房]|[左右双]侧?乳',
  'i',
);
/** Slices of these usually take in both sides. */
const SCANNED_TOGETHER = /breast|\bhips?\b|CT[AV]|MR[AV]|[乳髋脉]|血管/i;
/** 左侧位 and 左前斜位 name a view, and L4 a vertebra. */
const SIDES: [Side, RegExp][] = [
  ['L', /左(?!侧[位卧]|[前后]?斜)|\b(left|lt|l(cc|mlo?)?)\b(?![- ]?spine)/i],
  ['R', /右(?!侧[位卧]|[前后]?斜)|\b(right|rt|r(cc|mlo?)?)\b/i],
  ['B', /双(?![斜源能])|\b(both|bilat(eral)?)\b/i],
];
const MAMMOGRAPHIC_VIEWS: [View, RegExp][] = [
  ['craniocaudal', /\b[LR]?CC\b|cranio.?caudal|头[尾足]位|轴位/i],
  ['mediolateralOblique', /\b[LR]?MLO\b|medio.?lateral oblique|斜位/i],
  ['lateral', /\b[LR]?(ML|LM)\b|medio.?lateral$|latero.?medial$|侧位/i],
];
const VIEWS: [View, RegExp][] = [
  ['frontal', /\b(AP|PA|frontal)\b|antero.?posterior|postero.?anterior|正[位侧斜]|前后位|后前位/i],
  ['lateral', /\b(LL|RL|LAT|lateral)\b|侧[位斜]/i],
  ['oblique', /\b([LR][LAP]O|OBL|oblique)\b|斜位/i],
  ['tangential', /\b(axial|tangential|skyline|sunrise)\b|轴位|切线位/i],
];
const PLANES: View[] = ['sagittal', 'coronal', 'axial'];
const PHASES: [ContrastPhase, RegExp][] = [
  ['arterial', /arterial|\bart\b|动脉[早晚]?期/i],
  ['venous', /venous|portal|\bpvp?\b|[静门]脉期/i],
  ['delayed', /delay|equilibrium|excretory|延[迟时]|平衡期|排泄期/i],
];
const PLAIN = /平扫|非增强|增强前|\b(plain|native|unenhanced|pre(?!.?op)|(non|no|without|w\/o|pre)[- ]?(con(trast)?|ce|enhanced|gd))\b/gi;
const ENHANCED = /增强|\+ ?C\b|\bC\+|\b(CE|CT[AVU]|gd|gad|post(?!.?op)|contrast|enhanced)\b/i;
const NO_AGENT = /^(none|no|n\/?a|null|0|-+|无|否)$/i;

function textOf(value: unknown): string | undefined {
  if (value == null) return undefined;
  if (Array.isArray(value)) return value.map(textOf).join('\\') || undefined;
  if (typeof value === 'object') return textOf((value as { CodeMeaning?: string }).CodeMeaning);
  return String(value).trim() || undefined;
}

/** The first value. Some devices write a decimal comma. */
function numberOf(value: unknown): number | undefined {
  const number = parseFloat(textOf(value)?.replace(',', '.') ?? '');
  return Number.isFinite(number) ? number : undefined;
}

function positive(value: unknown): number | undefined {
  const number = numberOf(value);
  return number !== undefined && number > 0 ? number : undefined;
}

/** Underscores separate words too. */
const wordsOf = (value: unknown): string => textOf(value)?.replace(/_/g, ' ') ?? '';

const matches = <Value>(patterns: [Value, RegExp][], text: string): Value[] => patterns.filter(([, pattern]) => pattern.test(text)).map(([value]) => value);

/** From the first text that names exactly one. 正侧位 names two. */
function named<Value>(patterns: [Value, RegExp][], texts: string[]): Value | undefined {
  return texts.map(text => matches(patterns, text)).find(found => found.length === 1)?.[0];
}

function contrastIn(text: string): boolean | undefined {
  const rest = text.replace(PLAIN, '');
  const isPlain = rest !== text;
  const isEnhanced = ENHANCED.test(rest);
  return isPlain === isEnhanced ? undefined : isEnhanced;
}

/** What the names of a series and its study say. */
interface Names {
  isPaired: boolean;
  side?: Side;
  view?: View;
  hasContrast?: boolean;
  contrastPhase?: ContrastPhase;
  isPlainStudy: boolean;
}

/** A protocol is named after the whole examination, such as 平扫+增强, so only the series' own name tells its contrast. */
function readNames([modality = '', series = '', processing = '', protocol = '', bodyPart = '', study = '']: string[]): Names {
  const own = [series, processing, protocol, bodyPart];
  // A study of several parts says nothing about one of its series.
  const isWholeStudy = !/[+,，、;；]/.test(study) && (!bodyPart || PAIRED.test(bodyPart));
  const isPaired = modality === 'MG' || own.some(text => PAIRED.test(text)) || (isWholeStudy && PAIRED.test(study));
  const studySide = isWholeStudy ? named(SIDES, [study]) : undefined;
  const namesBoth = own.some(text => matches(SIDES, text).length > 1);
  const side = named(SIDES, own) ?? (studySide === 'B' || namesBoth ? undefined : studySide);
  const showsBoth = !side && isSectional({ modality }) && [...own, study].some(text => SCANNED_TOGETHER.test(text));
  // Elsewhere, 增强 is a filter and `POST` a view.
  const enhancement = ['CT', 'MR'].includes(modality) ? series : '';
  const contrastPhase = named(PHASES, [enhancement]);
  return {
    isPaired: isPaired && !showsBoth,
    side: isPaired ? side : undefined,
    view: named(modality === 'MG' ? MAMMOGRAPHIC_VIEWS : VIEWS, [series, processing, protocol]),
    hasContrast: contrastPhase ? true : contrastIn(enhancement),
    contrastPhase,
    isPlainStudy: contrastIn(study) === false,
  };
}

/** A series' images have the same names, which are read once. */
let lastNames: { key: string; names: Names } | undefined;

function namesOf(stated: Attributes): Names {
  const { Modality, SeriesDescription, AcquisitionDeviceProcessingDescription, ProtocolName, BodyPartExamined, StudyDescription } = stated;
  const texts = [Modality, SeriesDescription, AcquisitionDeviceProcessingDescription, ProtocolName, BodyPartExamined, StudyDescription].map(wordsOf);
  const key = texts.join('\n');
  if (lastNames?.key !== key) lastNames = { key, names: readNames(texts) };
  return lastNames.names;
}

function normalOf(orientation: unknown): number[] | undefined {
  const [a = 0, b = 0, c = 0, x = 0, y = 0, z = 0] = textOf(orientation)?.split('\\').map(numberOf) ?? [];
  const across = [b * z - c * y, c * x - a * z, a * y - b * x];
  const length = Math.hypot(...across);
  return length ? across.map(part => part / length) : undefined;
}

/** The patient's axis that is nearest to a direction. */
export function axisOf(direction: number[]): number {
  const sizes = direction.map(Math.abs);
  return sizes.indexOf(Math.max(...sizes));
}

export const isRadiograph = ({ modality }: { modality: string }): boolean => ['CR', 'DX', 'DR', 'MG'].includes(modality);

/** Other images may be projections, which magnify the body. */
export const isSectional = ({ modality }: { modality: string }): boolean => ['CT', 'MR', 'PT'].includes(modality);

function sideOf(stated: Attributes, names: Names): Pick<Description, 'side' | 'isPaired'> {
  const code = textOf(stated.FrameLaterality) ?? textOf(stated.ImageLaterality) ?? textOf(stated.Laterality);
  if (code === 'L' || code === 'R' || code === 'B') return { side: code, isPaired: true };
  // Enhanced objects must state a laterality, and scanners write `U`, unpaired, also for a knee.
  return { side: names.side, isPaired: names.isPaired };
}

function viewOf(stated: Attributes, modality: string, names: Names, normal?: number[]): View | undefined {
  if (!isRadiograph({ modality })) return normal && PLANES[axisOf(normal)];
  return named(modality === 'MG' ? MAMMOGRAPHIC_VIEWS : VIEWS, [stated.ViewPosition, stated.ViewCodeSequence].map(wordsOf)) ?? names.view;
}

/** The series' name comes before the agent, which scanners also write on the plain series of an enhanced study. */
function contrastOf(stated: Attributes, names: Names): boolean | undefined {
  const administered = textOf(stated.ContrastBolusAgentAdministered);
  if (administered) return administered === 'YES';
  if (names.hasContrast !== undefined) return names.hasContrast;
  const agent = textOf(stated.ContrastBolusAgent);
  if (agent) return !NO_AGENT.test(agent);
  return names.isPlainStudy ? false : undefined;
}

function timeOf({ FrameAcquisitionDateTime, AcquisitionDate, AcquisitionTime, ContentTime }: Attributes): string | undefined {
  const acquired = textOf(AcquisitionTime) && `${textOf(AcquisitionDate) ?? ''}${textOf(AcquisitionTime)}`;
  return textOf(FrameAcquisitionDateTime) ?? acquired ?? textOf(ContentTime);
}

function windowOf(stated: Attributes): Pick<Description, 'window' | 'isWindowed'> {
  const centre = numberOf(stated.WindowCenter);
  const width = positive(stated.WindowWidth);
  const window: Window | undefined = centre !== undefined && width ? [centre, width] : undefined;
  const isGrey = !!textOf(stated.PhotometricInterpretation)?.startsWith('MONO');
  const isLinear = window ? textOf(stated.VOILUTFunction) !== 'SIGMOID' : !stated.VOILUTSequence && numberOf(stated.BitsAllocated) !== 8;
  return { window, isWindowed: isGrey && isLinear };
}

export function describe(stated: Attributes): Description {
  const modality = textOf(stated.Modality) ?? '';
  const name = textOf(stated.SeriesDescription);
  const type = textOf(stated.FrameType) ?? textOf(stated.ImageType) ?? '';
  const names = namesOf(stated);
  const normal = normalOf(stated.ImageOrientationPatient);
  const hasContrast = contrastOf(stated, names);
  // Elsewhere, Trigger Time counts from the injection.
  const gatedDelay = Number(numberOf(stated.CardiacNumberOfImages)) > 1 ? numberOf(stated.TriggerTime) : undefined;
  return {
    modality,
    name,
    studyName: textOf(stated.StudyDescription),
    bodyPart: textOf(stated.BodyPartExamined),
    isScout: ['CT', 'MR'].includes(modality) && SCOUT.test(`${type} ${name}`),
    isScreenshot: !!textOf(stated.SOPClassUID)?.startsWith(SECONDARY_CAPTURE),
    isMultiFrame: Number(numberOf(stated.NumberOfFrames)) > 1,
    ...sideOf(stated, names),
    view: viewOf(stated, modality, names, normal),
    normal,
    thickness: positive(stated.SliceThickness),
    hasContrast,
    contrastPhase: hasContrast ? names.contrastPhase : undefined,
    echoTime: positive(stated.EffectiveEchoTime) ?? positive(stated.EchoTime),
    echoNumber: numberOf(stated.EchoNumbers),
    // Siemens names the sequence after it, as in `*ep_b1000t`.
    bValue: numberOf(stated.DiffusionBValue) ?? numberOf(/_b(\d+)/.exec(textOf(stated.SequenceName) ?? '')?.[1]),
    kind: type.split('\\').slice(2).join(),
    number: numberOf(stated.InstanceNumber),
    acquisition: numberOf(stated.AcquisitionNumber),
    temporalPosition: numberOf(stated.TemporalPositionIndex) ?? numberOf(stated.TemporalPositionIdentifier),
    acquiredAt: timeOf(stated),
    cardiacDelay: numberOf(stated.NominalCardiacTriggerDelayTime) ?? gatedDelay,
    ...windowOf(stated),
  };
}

/** Whether two values agree, or `undefined` if one is unknown. */
export type Agreement = boolean | undefined;

export const same = <Value>(one?: Value, other?: Value): Agreement => (one === undefined || other === undefined ? undefined : one === other);

/** Neither is more than `factor` times the other. */
function near(factor: number, one?: number, other?: number): Agreement {
  return one === undefined || other === undefined ? undefined : one <= factor * other && other <= factor * one;
}

/** Each criterion outweighs all that follow it. An unknown one counts less than a match, and more than a difference. */
export const score = (criteria: Agreement[]): number => criteria.reduce<number>((sum, isMet) => 3 * sum + (isMet === undefined ? 1 : 2 * Number(isMet)), 0);

/** How two images agree in what may also differ within a series. */
export function agreements(one: Description, other: Description): Agreement[] {
  return [
    same(one.side, other.side),
    same(one.view, other.view),
    same(one.bodyPart, other.bodyPart),
    near(1.5, one.bValue, other.bValue),
    near(1.9, one.echoTime, other.echoTime),
  ];
}

/** How well two series compare. */
export function likeness(one: Description, other: Description): number {
  const family = (series: Description): string => (isRadiograph(series) && series.modality !== 'MG' ? 'DX' : series.modality);
  return score([
    family(one) === family(other),
    ...agreements(one, other),
    // A CT's window tells its reconstruction.
    one.modality === 'CT' ? near(1.9, one.window?.[1], other.window?.[1]) : undefined,
    same(one.hasContrast, other.hasContrast),
    same(one.contrastPhase, other.contrastPhase),
    same(one.name, other.name),
  ]);
}

/** Whether two compared images show different sides, or may do so. */
export function sideConflict(one: Description, other: Description): 'different' | 'unknown' | undefined {
  if (one.side === 'B' || other.side === 'B') return undefined;
  if (one.side && other.side) return one.side === other.side ? undefined : 'different';
  return one.isPaired && other.isPaired ? 'unknown' : undefined;
}
