// The directory's alliances, counties and cities, under the names that rules and settings use.
import { useSiteNames } from './sites';

export const groupLabel = (group: string) => group.replace(/^\w+:\/?/, '');

/** Each group with its sites, alliances first. */
export function groupsOf<Site extends { alliances: string[]; city: string; county: string }>(sites: Site[]) {
  const groups = new Map<string, Site[]>();
  for (const site of sites) {
    const { alliances, city, county } = site;
    const names = [...alliances.map(it => `alliance:${it}`), county && `county:${city}/${county}`, city && `city:${city}`];
    for (const name of names.filter(Boolean)) groups.set(name, [...(groups.get(name) ?? []), site]);
  }
  return [...groups].map(([name, members]) => ({ name, members })).sort((one, other) => one.name.localeCompare(other.name));
}

/** Every group, or those of one site. */
export function useGroupOptions(site?: string) {
  const groups = groupsOf(useSiteNames().sites).filter(it => !site || it.members.some(member => member.id === site));
  return groups.map(({ name }) => ({ value: name, label: groupLabel(name) }));
}
